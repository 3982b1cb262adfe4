import { describe, expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const { moveInvariants: invariants, moveMutants: mutants, movesWorldWith } = await bundledWorlds();

await describeSeeds('raft-moves', 1, 25);

describe('planted bugs in the deletion of a replica are found', () => {
  const bugs = [
    { mutant: mutants.tombstoneForgotten, invariant: invariants.newIdentity },
    { mutant: mutants.onlyTermKept, invariant: invariants.newIdentity },
    { mutant: mutants.filesRemovedFirst, invariant: invariants.atomicDeletion },
  ];
  for (const [i, { mutant, invariant }] of bugs.entries())
    test(`bug: ${mutant.name}`, { timeout: 180_000, ...(i > 0 && { tags: 'night' }) }, () => {
      expect(hunt(movesWorldWith(mutant), { last: 100, invariant })?.invariant).toBe(invariant);
    });
});
