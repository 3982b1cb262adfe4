/** Planted bugs in the majority vote on diverged replicas. */
import { divergenceMachine } from '@cluster/manager/machines';
import type { DivergenceMutant } from './divergence-world.ts';

export const firstDissentDecides: DivergenceMutant = {
  name: 'one member with another checksum outvotes a replica',
  machine: divergenceMachine.provide({
    guards: {
      isOutvoted: ({ event }) =>
        event.type === 'CHECKSUM_REPORTED' &&
        event.own !== null &&
        (event.checksum ?? event.own) !== event.own,
    },
  }),
};

export const writerNeverTold: DivergenceMutant = {
  name: 'a replica compares checksums only after it has seen a mismatch in the Raft log',
  isRequestPassive: true,
};
