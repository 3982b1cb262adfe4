/** The lease controller's view of one node lease. See decision 0022. */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type SuspicionEvent =
  /** The lease was silent for longer than any confirmed heartbeat is valid. */
  | { readonly type: 'TTL_EXPIRED' }
  /** The end of the lease is in the control store. */
  | { readonly type: 'COMMITTED' }
  /** The control store has rejected the end of the lease, because the lease was rewritten meanwhile. */
  | { readonly type: 'REFUSED' };

/** Whether the lease controller considers a node lease valid, or expires it. */
export const suspicionMachine = setup({
  types: { events: {} as SuspicionEvent },
  actions: { expireLease: effect() },
}).createMachine({
  id: 'leases.suspicion',
  meta: failures({
    what: 'node lease revoked',
    code: 'MANAGER_LIFE_LOST',
    on: {
      TTL_EXPIRED: 'the lease controller received no heartbeat within the TTL',
    },
  }),
  initial: 'live',
  states: {
    live: {
      description: 'Heartbeats arrive and are acknowledged.',
      // COMMITTED: the node has ended its lease itself.
      on: { TTL_EXPIRED: 'expiring', COMMITTED: 'ended' },
    },
    expiring: {
      description:
        'One commit marks the lease as ended and starts its failover. Its heartbeats are no longer acknowledged.',
      entry: 'expireLease',
      on: { COMMITTED: 'ended', REFUSED: 'live' },
    },
    ended: {
      description: 'The lease has ended permanently. It is remembered so that stale updates are ignored.',
      type: 'final',
    },
  },
});
