import { expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const { splitInvariants, splitMutants, splitWorldWith } = await bundledWorlds();

await describeSeeds('quorum-split', 1, 25);

test.each([
  { mutant: splitMutants.detectionIgnored, invariant: splitInvariants.takeOver },
  { mutant: splitMutants.gossipTimingsIgnored, invariant: splitInvariants.takeOver },
  { mutant: splitMutants.neverDecides, invariant: splitInvariants.resolved },
])('the planted bug is found: $mutant.name', ({ mutant, invariant }) => {
  expect(hunt(splitWorldWith(mutant), { last: 200, invariant })?.invariant).toBe(invariant);
});
