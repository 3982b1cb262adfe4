import { describe, expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const {
  comparisonInvariants: invariants,
  comparisonMutants: mutants,
  comparisonWorldWith,
} = await bundledWorlds();

await describeSeeds('comparison', 1, 50);

test.each([630, 1309])(
  'seed %i: a vote whose checksums a restart has lost does not block the next comparison',
  (seed) => {
    expect(hunt(comparisonWorldWith({ name: 'sound' }), { first: seed, last: seed })).toBeNull();
  },
);

describe('planted bugs in the comparison after an engine upgrade are found', () => {
  test.each([
    { mutant: mutants.versionsIgnored, invariant: invariants.afterUpgrade },
    { mutant: mutants.scanNotResumed, invariant: invariants.equal },
    { mutant: mutants.comparedForever, invariant: invariants.ends },
    { mutant: mutants.overwrittenWithoutMajority, invariant: invariants.majorityStands },
  ])('$mutant.name', ({ mutant, invariant }) => {
    expect(hunt(comparisonWorldWith(mutant), { last: 50, invariant })?.invariant).toBe(invariant);
  });
});
