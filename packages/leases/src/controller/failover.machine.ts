/**
 * Failover after a node lease ends. Each step is a reconciliation pass over the control store, so any lease controller
 * can resume it. The controller stores the state in `failover/<lease>`. The machine has no effects.
 */
import { setup } from 'xstate';

export type FailoverMachineEvent =
  /** No slot depends on the ended lease any more. */
  | { readonly type: 'NONE_ORPHANED' }
  /** Every participant has carried out what the dead coordinator had decided. */
  | { readonly type: 'ALL_ACKNOWLEDGED' }
  /** The slots are evenly distributed. */
  | { readonly type: 'EVEN' };

/** The steps of a failover, which follows the end of a lease. */
export const failoverMachine = setup({
  types: { events: {} as FailoverMachineEvent },
  // A participant that is down must not delay the other steps. It learns the outcomes when it returns.
  delays: { participantsAway: 30_000 },
}).createMachine({
  id: 'failover',
  initial: 'sessions',
  states: {
    sessions: {
      description: 'Reassigning the slots that the ended lease owned or backed up.',
      on: { NONE_ORPHANED: 'transactions' },
    },
    transactions: {
      description: "Retrying the failed coordinator's commits until all participants acknowledge them.",
      after: { participantsAway: 'load' },
      on: { ALL_ACKNOWLEDGED: 'load' },
    },
    load: {
      description: 'Rebalancing slots across the remaining nodes.',
      on: { EVEN: 'done' },
    },
    done: {
      description: 'The failover is complete.',
      type: 'final',
    },
  },
});
