import { expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const { splitInvariants, splitMutants, splitWorldWith } = await bundledWorlds();
const splitWorld = splitWorldWith({ name: 'sound' });

await describeSeeds('quorum-split', 1, 25);

test.each([289, 1249, 3199, 4249])(
  'lease-majority decides without a rejoin while gossip is still detecting members: seed %i',
  (seed) => {
    const { coverage } = splitWorld.run(seed, { trace: false, started: () => undefined });
    expect(coverage).toMatchObject({ 'lease-majority': 1, rejoin: 0 });
  },
);

test.each([
  { mutant: splitMutants.detectionIgnored, invariant: splitInvariants.takeOver },
  { mutant: splitMutants.gossipTimingsIgnored, invariant: splitInvariants.takeOver },
  { mutant: splitMutants.neverDecides, invariant: splitInvariants.resolved },
])('the planted bug is found: $mutant.name', ({ mutant, invariant }) => {
  expect(hunt(splitWorldWith(mutant), { last: 200, invariant })?.invariant).toBe(invariant);
});
