import { describe, expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const {
  comparisonInvariants: invariants,
  comparisonMutants: mutants,
  comparisonWorldWith,
} = await bundledWorlds();

await describeSeeds('comparison', 1, 75);

describe('planted bugs in the comparison after an engine upgrade are found', () => {
  test.each([
    { mutant: mutants.versionsIgnored, invariant: invariants.afterUpgrade },
    { mutant: mutants.scanNotResumed, invariant: invariants.equal },
    { mutant: mutants.comparedForever, invariant: invariants.ends },
    { mutant: mutants.overwrittenWithoutMajority, invariant: invariants.majorityStands },
  ])('$mutant.name', ({ mutant, invariant }) => {
    expect(hunt(comparisonWorldWith(mutant), { last: 75, invariant })?.invariant).toBe(invariant);
  });
});
