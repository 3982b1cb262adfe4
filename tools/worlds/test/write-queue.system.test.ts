import { describe, expect, test } from 'vitest';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';
import { describeSeeds } from './seeds.ts';

const {
  writeQueueInvariants: invariants,
  writeQueueMutants: mutants,
  writeQueueWorldWith,
} = await bundledWorlds();

await describeSeeds('write-queue', 1, 50);

describe('planted bugs in the write queue are found', () => {
  const bugs = [
    { mutant: mutants.lockTrusted, invariant: invariants.serializable },
    { mutant: mutants.releasedBeforeDrained, invariant: invariants.noConflicts },
    { mutant: mutants.timeSliceEndless, invariant: invariants.shortLocks },
    { mutant: mutants.abandonedKeepsLock, invariant: invariants.ends },
    { mutant: mutants.errorsUnconfirmed, invariant: invariants.noDirtyReads },
    { mutant: mutants.barrierSkipped, invariant: invariants.noStaleReads },
    { mutant: mutants.writersIgnored, invariant: invariants.fair },
    { mutant: mutants.lockNeverKept, invariant: invariants.oneEntry },
    { mutant: mutants.contendedLockKept, invariant: invariants.noConflicts },
  ];
  for (const [i, { mutant, invariant }] of bugs.entries())
    test(`bug: ${mutant.name}`, { timeout: 60_000, ...(i > 0 && { tags: 'night' }) }, () => {
      expect(hunt(writeQueueWorldWith(mutant), { last: 100, invariant })?.invariant).toBe(invariant);
    });
});
