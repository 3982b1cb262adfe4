import { describe, expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const {
  divergenceInvariants: invariants,
  divergenceMutants: mutants,
  divergenceWorldWith,
} = await bundledWorlds();

await describeSeeds('divergence', 1, 100);

describe('planted bugs in the vote on diverged replicas are found', () => {
  test.each([
    { mutant: mutants.firstDissentDecides, invariant: invariants.healthySpared },
    { mutant: mutants.writerNeverTold, invariant: invariants.found },
  ])('$mutant.name', ({ mutant, invariant }) => {
    expect(hunt(divergenceWorldWith(mutant), { last: 100, invariant })?.invariant).toBe(invariant);
  });
});
