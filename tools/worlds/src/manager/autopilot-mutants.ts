/** Planted bugs in automatic voter management: one for each invariant of `autopilot-world.ts`. */
import { nextChange } from '@cluster/manager/internal';
import { autopilotMachine } from '@cluster/manager/machines';
import type { AutopilotMutant } from './autopilot-world.ts';

export const learnerIgnored: AutopilotMutant = {
  name: 'a learner that is still catching up does not count as a change in progress',
  planted: {
    machine: autopilotMachine.provide({
      guards: { learnerIsStaged: () => false, noLearnerIsStaged: () => true },
    }),
    plan: (servers, ...rest) =>
      nextChange(
        servers.filter(({ role }) => role !== 'staged'),
        ...rest,
      ),
  },
};

export const quorumIgnored: AutopilotMutant = {
  name: 'a leader that has lost its quorum keeps changing the voters',
  planted: { machine: autopilotMachine.provide({ guards: { lostQuorum: () => false } }) },
};

export const removedFirst: AutopilotMutant = {
  name: 'a failed voter is removed before its replacement votes',
  planted: {
    plan: (servers, ...rest) => {
      const failed = servers.find(({ role, health }) => role === 'voter' && health === 'failed');
      return failed === undefined
        ? nextChange(servers, ...rest)
        : { action: 'remove', nodeId: failed.id, reason: 'failed' };
    },
  },
};

export const replacedAtOnce: AutopilotMutant = {
  name: 'a voter is replaced as soon as it is down',
  replaceAfterMs: 0,
};

export const datacentersIgnored: AutopilotMutant = {
  name: 'voters are chosen without regard to their datacenter',
  planted: {
    plan: (servers, ...rest) =>
      nextChange(
        servers.map((server) => ({ ...server, datacenter: '' })),
        ...rest,
      ),
  },
};

export const stalledLearnerKept: AutopilotMutant = {
  name: 'a learner that never catches up stays staged',
  planted: {
    plan: (servers, ...rest) =>
      nextChange(
        servers.map((server) => ({ ...server, isStalled: false })),
        ...rest,
      ),
  },
};

export const failedSpareRetried: AutopilotMutant = {
  name: 'a spare that has failed to catch up is chosen again before the others',
  planted: {
    plan: (servers, ...rest) =>
      nextChange(
        servers.map((server) => ({ ...server, failures: 0 })),
        ...rest,
      ),
  },
};

export const downtimeForgotten: AutopilotMutant = {
  name: 'every election restarts the replacement timer',
  forgetsDowntime: true,
};
