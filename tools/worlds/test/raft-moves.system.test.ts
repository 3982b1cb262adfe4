import { describe, expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const { moveInvariants: invariants, moveMutants: mutants, movesWorldWith } = await bundledWorlds();

await describeSeeds('raft-moves', 1, 25);

describe('planted bugs in the deletion of a replica are found', () => {
  test.each([
    { mutant: mutants.tombstoneForgotten, invariant: invariants.newIdentity },
    { mutant: mutants.onlyTermKept, invariant: invariants.newIdentity },
    { mutant: mutants.filesRemovedFirst, invariant: invariants.atomicDeletion },
  ])('$mutant.name', { timeout: 180_000 }, ({ mutant, invariant }) => {
    expect(hunt(movesWorldWith(mutant), { last: 100, invariant })?.invariant).toBe(invariant);
  });
});
