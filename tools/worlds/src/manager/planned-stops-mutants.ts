/** Planted bugs in rolling restarts, graceful leave and the command version upgrade. The checkers have to find each. */
import type { Done } from '@cluster/core';
import { restartRecord } from '@cluster/leases/support';
import type { NodeReport } from '@cluster/manager/internal';
import { commandVersionMachine, leaveMachine, leavePermitsMachine } from '@cluster/manager/machines';
import { assign } from 'xstate';
import { leases } from './leases-part.ts';
import type { ManagerMutant } from './manager-world.ts';
import { type PlannedStopsMutant, restartsWith } from './restarts-part.ts';

const mutant = (name: string, change: PlannedStopsMutant): ManagerMutant => ({
  name,
  parts: [leases, restartsWith(change)],
});

/** Few rolling restarts get far under the usual faults, so here the only crashes are those during a drain. */
const calmRestarts = (
  name: string,
  restartParts: NonNullable<PlannedStopsMutant['restartParts']>,
  alwaysResumes = false,
): ManagerMutant => ({
  ...mutant(name, { restartParts, alwaysResumes }),
  records: { lateRate: 0 },
  weights: {
    crash: 0,
    blackout: 0,
    pause: 0,
    starve: 0,
    partition: 0,
    isolate: 0,
    bridge: 0,
    deafen: 0,
    cut: 0,
    network: 0,
    link: 0,
  },
});

export const crashesDuringDrains = calmRestarts('voters crash during drains', (parts) => parts);

export const newRequestResumes = calmRestarts(
  'a new request finishes an old restart',
  (parts) => parts,
  true,
);

export const checkedOnlyBeforeDrain = calmRestarts(
  'a rolling restart does not check the cluster again after the drain',
  (parts) => {
    const reports = new Map<string, NodeReport>();
    const isFrozen = (id: string): boolean => {
      const { step = '', node = null } = parts.records.get(restartRecord)?.value ?? {};
      return id !== node && (step === 'draining' || step === 'restarting');
    };
    return {
      ...parts,
      members: () => new Map([...parts.members()].map(([id, isAlive]) => [id, isAlive || isFrozen(id)])),
      report: (id, done: Done<NodeReport>) => {
        const last = reports.get(id);
        const groups = last?.groups.map((group) => ({ ...group, appliedIndex: Infinity })) ?? [];
        if (last !== undefined && isFrozen(id)) return done({ ok: true, value: { ...last, groups } });
        parts.report(id, (outcome) => {
          if (outcome.ok) reports.set(id, outcome.value);
          done(outcome);
        });
      },
    };
  },
);

export const permitNeverExpires = mutant('a leaving node does not ask again after a long drain', {
  leaves: { leave: leaveMachine.provide({ guards: { holdsPermit: () => false } }) },
});

export const quorumIgnored = mutant('the leader permits every leave', {
  leaves: { permits: leavePermitsMachine.provide({ guards: { quorumRemains: () => true } }) },
});

export const firstReportDecides = mutant('the command version is raised to what one member supports', {
  leaves: {
    commandVersion: commandVersionMachine.provide({
      actions: {
        startPoll: assign(({ event }) => ({
          versions: (event.members ?? []).map((id) => [id, Infinity] as const),
        })),
      },
    }),
  },
});
