import { expect, test } from 'vitest';
import { jobInvariants } from '../src/manager/jobs-part.ts';
import { bundledWorlds } from './bundled-worlds.ts';
import { hunt } from './hunt.ts';

const { jobsMutants, managerWorldWith } = await bundledWorlds();

const bugs = [
  { mutant: jobsMutants.keyCheckedThenWritten, invariant: jobInvariants.atMostOnce },
  { mutant: jobsMutants.keysExpireEarly, invariant: jobInvariants.atMostOnce },
  { mutant: jobsMutants.refusalTakenForLoss, invariant: jobInvariants.winnerRuns },
  { mutant: jobsMutants.lossNotReported, invariant: jobInvariants.aborted },
  { mutant: jobsMutants.lockPerNode, invariant: jobInvariants.oneRunner },
];
for (const [i, { mutant, invariant }] of bugs.entries())
  test(`a planted bug is found: ${mutant.name}`, { ...(i > 0 && { tags: 'night' }) }, () => {
    expect(hunt(managerWorldWith(mutant), { last: 60, invariant })).not.toBeNull();
  });
