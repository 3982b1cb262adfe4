import { expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

await describeSeeds('transport', 1, 25);

test.each([
  [9301536, 'a node drains while frames are in flight on a bulk connection that it has closed'],
  [9310163, 'a successor acknowledges the markers of a bulk connection to the draining process'],
  [9601777, 'the HELLO of a stopped process arrives after a slow dial of its successor'],
  [9704987, 'a successor connects before the GOAWAY of a process with a bulk connection arrives'],
])(
  'seed %i: %s',
  async (seed) => {
    const { transportWorld } = await bundledWorlds();
    expect(hunt(transportWorld, { first: seed, last: seed })).toBeNull();
  },
  60_000,
);
