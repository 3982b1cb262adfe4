import { describe, expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const {
  autopilotInvariants: invariants,
  autopilotMutants: mutants,
  autopilotWorldWith,
} = await bundledWorlds();

await describeSeeds('autopilot', 1, 100);

describe('planted bugs in automatic voter management are found', () => {
  test.each([
    { mutant: mutants.learnerIgnored, invariant: invariants.oneChange },
    { mutant: mutants.quorumIgnored, invariant: invariants.quorum },
    { mutant: mutants.removedFirst, invariant: invariants.noShrinking },
    { mutant: mutants.replacedAtOnce, invariant: invariants.patience },
    { mutant: mutants.datacentersIgnored, invariant: invariants.converges },
    { mutant: mutants.stalledLearnerKept, invariant: invariants.converges },
    { mutant: mutants.failedSpareRetried, invariant: invariants.converges },
    { mutant: mutants.downtimeForgotten, invariant: invariants.converges },
  ])(
    '$mutant.name',
    ({ mutant, invariant }) => {
      expect(hunt(autopilotWorldWith(mutant), { last: 500, invariant })?.invariant).toBe(invariant);
    },
    60_000,
  );
});
