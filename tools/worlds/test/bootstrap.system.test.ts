import { describe, expect, test } from 'vitest';
import { invariants } from '../src/manager/bootstrap-checker.ts';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const { bootstrapMutants: mutants, bootstrapWorldWith } = await bundledWorlds();

await describeSeeds('bootstrap', 1, 100);

describe('planted bugs in bootstrap are found', () => {
  const bugs = [
    { mutant: mutants.rivalsIgnored, first: 1, invariant: invariants.firstWrite },
    { mutant: mutants.writtenLogsGivenUp, first: 1, invariant: invariants.nothingLost },
    { mutant: mutants.neverFenced, first: 1, invariant: invariants.oneLog },
    { mutant: mutants.deadHolderIgnored, first: 1, invariant: invariants.oneBootstrap },
    { mutant: mutants.promisesSkipped, first: 1, invariant: invariants.oneBootstrap },
    { mutant: mutants.termRepeated, first: 1, invariant: invariants.oneLeader },
    { mutant: mutants.termReset, first: 1, invariant: invariants.risingTerms },
  ];
  for (const [i, { mutant, first, invariant }] of bugs.entries())
    test(`bug: ${mutant.name}`, { timeout: 60_000, ...(i > 0 && { tags: 'night' }) }, () => {
      expect(hunt(bootstrapWorldWith(mutant), { first, last: first + 500, invariant })?.invariant).toBe(
        invariant,
      );
    });
});
