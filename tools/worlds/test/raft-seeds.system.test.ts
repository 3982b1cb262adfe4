import { expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

await describeSeeds('raft', 1, 100);

test.each([
  [361, 'the oldest segment is deleted, with the only record of the term'],
  [470, 'a node crashes while it records a loss'],
  [531, 'a rolled-back node replays a configuration in which it was the only voter'],
  [818, 'a power cut follows a rollback'],
  [1708, 'a lagging peer names the old start ID of a voter that was wiped twice and readmitted'],
  [2047, 'a wiped voter responds without a label before the leader knows that the log ID is committed'],
])(
  'seed %i: %s',
  async (seed) => {
    const world = (await bundledWorlds()).raftWorldWith(undefined, undefined, { evicts: false });
    expect(hunt(world, { first: seed, last: seed })).toBeNull();
  },
  60_000,
);

test.each([
  [822024804, 'a state machine would stall during the deadline for catching up'],
  [9100776, 'a removed voter has missed the last start of a node that would be rolled back'],
  [9200693, 'a corrupt log loses every entry, but keeps its log ID'],
  [9200906, 'a deposed leader still has all nodes as voters'],
  [9203313, 'a removed node has only the entries of a failed bootstrap'],
  [9301423, 'a power cut follows a kill before the flush of a lowered high-water mark'],
  [9303944, 'a replica reads back a lost write, and is restarted'],
  [9306240, 'a corrupt learner would be promoted beside a corrupt voter'],
  [9100944, 'the only electable voter has backed off further than a candidate without pre-vote'],
])(
  'seed %i: %s',
  async (seed) => {
    const { raftWorld } = await bundledWorlds();
    expect(hunt(raftWorld, { first: seed, last: seed })).toBeNull();
  },
  60_000,
);
