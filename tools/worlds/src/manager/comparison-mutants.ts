/** Planted bugs in the comparison of all data after an engine upgrade. */
import type { ComparisonEvent, EngineReport } from '@cluster/manager/internal';
import { comparisonMachine } from '@cluster/manager/machines';
import type { ComparisonMutant } from './comparison-world.ts';
import { firstDissentDecides } from './divergence-mutants.ts';

const reportsOf = (event: ComparisonEvent): readonly EngineReport[] =>
  event.type === 'MEMBERS_REPORTED' ? event.reports : [];

export const versionsIgnored: ComparisonMutant = {
  name: 'a comparison starts before the last node is upgraded',
  machine: comparisonMachine.provide({
    guards: { awaitsMembers: ({ event }) => reportsOf(event).some(({ state }) => state === null) },
  }),
};

export const scanNotResumed: ComparisonMutant = {
  name: 'a new leader does not resume the scan',
  machine: comparisonMachine.provide({ guards: { scanWasInterrupted: () => false } }),
};

export const comparedForever: ComparisonMutant = {
  name: 'replicas that are compared are compared again',
  machine: comparisonMachine.provide({ guards: { someReplicaIsDue: () => true } }),
};

export const overwrittenWithoutMajority: ComparisonMutant = {
  name: 'one member with other data gets a replica overwritten',
  vote: firstDissentDecides.machine,
};
