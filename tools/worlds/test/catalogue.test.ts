import { describe, expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const {
  catalogueInvariants: invariants,
  catalogueMutants: mutants,
  catalogueWorldWith,
} = await bundledWorlds();

await describeSeeds('catalogue', 1, 40);

describe('planted bugs in the catalogue of shards are found', () => {
  test.each([
    { mutant: mutants.uncommittedAdopted, invariant: invariants.oneCount },
    { mutant: mutants.outdatedSurvey, invariant: invariants.oneCount },
    { mutant: mutants.restoreForgets, invariant: invariants.oneCount },
    { mutant: mutants.silenceRetires, invariant: invariants.kept },
    { mutant: mutants.leaderNotTold, invariant: invariants.converges },
  ])('$mutant.name', ({ mutant, invariant }) => {
    expect(hunt(catalogueWorldWith(mutant), { last: 100, invariant })?.invariant).toBe(invariant);
  });
});
