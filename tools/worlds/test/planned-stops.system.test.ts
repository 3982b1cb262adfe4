import { SimulationFailure } from '@cluster/sim';
import { expect, test } from 'vitest';
import { type ManagerMutant, managerWorldWith } from '../src/manager/manager-world.ts';
import {
  checkedOnlyBeforeDrain,
  crashesDuringDrains,
  firstReportDecides,
  newRequestResumes,
  permitNeverExpires,
  quorumIgnored,
} from '../src/manager/planned-stops-mutants.ts';
import { quorumInvariant } from '../src/manager/planned-stops.ts';
import { newRequestInvariant } from '../src/manager/restarts-part.ts';

/** The first invariant that the seeds up to `last` break. */
function brokenBy(mutant: ManagerMutant, last: number): string | null {
  const world = managerWorldWith(mutant);
  try {
    for (let seed = 1; seed <= last; seed++) world.run(seed, { trace: false, started: () => undefined });
    return null;
  } catch (error) {
    if (error instanceof SimulationFailure) return error.invariant;
    throw error;
  }
}

test.each([
  { mutant: checkedOnlyBeforeDrain, invariant: quorumInvariant },
  { mutant: newRequestResumes, invariant: newRequestInvariant },
  { mutant: permitNeverExpires, invariant: quorumInvariant },
  { mutant: quorumIgnored, invariant: quorumInvariant },
  { mutant: firstReportDecides, invariant: 'every member supports the command version in use' },
])(
  'a planted bug is found: $mutant.name',
  { tags: ['night', 'fixed-seeds'], timeout: 120_000 },
  ({ mutant, invariant }) => expect(brokenBy(mutant, 100)).toBe(invariant),
);

test(
  'crashes during drains alone break nothing',
  () => expect(brokenBy(crashesDuringDrains, 10)).toBeNull(),
  120_000,
);
