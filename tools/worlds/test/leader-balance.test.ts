import { describe, expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const {
  leaderBalanceInvariants: invariants,
  leaderBalanceMutants: mutants,
  leaderBalanceWorldWith,
} = await bundledWorlds();

await describeSeeds('leader-balance', 1, 50);

describe('planted bugs in the balancing of shard leaders are found', () => {
  test.each([
    { mutant: mutants.refusalIgnored, invariant: invariants.fit },
    { mutant: mutants.offersOverlap, invariant: invariants.narrows },
    { mutant: mutants.precedenceIgnored, invariant: invariants.precedence },
    { mutant: mutants.pauseSkipped, invariant: invariants.slow },
    { mutant: mutants.neverMoves, invariant: invariants.even },
  ])('$mutant.name', ({ mutant, invariant }) => {
    expect(hunt(leaderBalanceWorldWith(mutant), { last: 200, invariant })?.invariant).toBe(invariant);
  });
});
