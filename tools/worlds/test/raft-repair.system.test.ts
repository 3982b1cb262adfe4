import { describe, expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const { repairInvariants: invariants, repairMutants: mutants, repairWorldWith } = await bundledWorlds();

await describeSeeds('raft-repair', 1, 25);

test('a leader that compacts its log before it finds its corruption again needs a backup', () => {
  expect(hunt(repairWorldWith(), { first: 9100829, last: 9100829 })).toBeNull();
});

describe('planted bugs in log compaction and repair are found', () => {
  const bugs = [
    { mutant: mutants.compactedBeforeFlush, invariant: invariants.flushedFirst },
    { mutant: mutants.metadataNotSaved, invariant: invariants.flushedFirst },
    { mutant: mutants.corruptStateUsed, invariant: invariants.notServed },
    { mutant: mutants.corruptLeaderSends, invariant: invariants.notSpread },
    { mutant: mutants.snapshotNotVerified, invariant: 'a snapshot holds what was applied up to its index' },
    { mutant: mutants.corruptLeaderStays, invariant: invariants.repaired },
    { mutant: mutants.compactionForgotten, invariant: invariants.noFilesLeft },
  ];
  for (const [i, { mutant, invariant }] of bugs.entries())
    test(`bug: ${mutant.name}`, { timeout: 180_000, ...(i > 0 && { tags: 'night' }) }, () => {
      expect(hunt(repairWorldWith(mutant), { last: 40, invariant })?.invariant).toBe(invariant);
    });
});
