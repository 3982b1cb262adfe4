/**
 * Failover after a node lease ends. The machine selects the reconcilers that the lease controller runs, and tells it when
 * to store the step in `failover/<lease>`. Reconcilers keep their progress in the control store, so a new controller
 * starts the machine again and quickly passes the steps that are complete.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';
import type { FailoverStep } from '../store/keys.ts';

export type FailoverMachineEvent =
  /** No slot depends on the ended lease any more. */
  | { readonly type: 'NONE_ORPHANED' }
  /** Every participant has applied the decisions of the failed coordinator. */
  | { readonly type: 'ALL_ACKNOWLEDGED' }
  /** The slots are evenly distributed. */
  | { readonly type: 'BALANCED' };

/** The steps of a failover, which follows the end of a lease. */
export const failoverMachine = setup({
  types: { events: {} as FailoverMachineEvent },
  delays: {
    // Slots stay orphaned for as long as no node serves sessions.
    exclusivePeriod: 1000,
    // A participant that is down must not delay the other steps. It learns the outcomes when it returns.
    participantTimeout: 30_000,
  },
  actions: {
    reconcile: effect(),
    storeStep: effect<{ step: FailoverStep }>(),
  },
}).createMachine({
  id: 'leases.failover',
  meta: failures({
    what: 'failover step timed out',
    code: 'MANAGER_PARTICIPANT_FAILED',
    warns: true,
    on: {
      'after participantTimeout': 'a participant has not acknowledged the commits of the failed coordinator',
    },
  }),
  initial: 'sessions',
  states: {
    sessions: {
      description: 'Reassigning the slots that the ended lease owned or backed up.',
      initial: 'exclusive',
      on: { NONE_ORPHANED: 'transactions' },
      states: {
        exclusive: {
          description:
            'Callers wait for the slots, so the reconcilers of later steps do not run: they may wait for unreachable nodes.',
          after: { exclusivePeriod: { target: 'shared', actions: 'reconcile' } },
        },
        shared: { description: 'Slots are still orphaned. The reconcilers of all steps run.' },
      },
    },
    transactions: {
      description: "Retrying the failed coordinator's commits until all participants acknowledge them.",
      entry: { type: 'storeStep', params: { step: 'transactions' } },
      after: { participantTimeout: { target: 'rebalancing', actions: 'reconcile' } },
      on: { ALL_ACKNOWLEDGED: 'rebalancing' },
    },
    rebalancing: {
      description: 'Rebalancing slots across the remaining nodes.',
      entry: { type: 'storeStep', params: { step: 'load' } },
      on: { BALANCED: 'done' },
    },
    done: {
      description: 'The failover is complete.',
      entry: { type: 'storeStep', params: { step: 'done' } },
      type: 'final',
    },
  },
});
