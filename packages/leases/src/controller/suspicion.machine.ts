/** The lease controller's view of one node lease. See decision 0022. */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type SuspicionEvent =
  /** The lease was silent for longer than any confirmed heartbeat is valid. */
  | { readonly type: 'OUTLASTED' }
  /** The end of the lease is in the control store. */
  | { readonly type: 'COMMITTED' }
  /** The control store has rejected the end of the lease, because the lease was rewritten meanwhile. */
  | { readonly type: 'REFUSED' };

/** Whether the lease controller considers a node lease valid, or expires it. */
export const suspicionMachine = setup({
  types: { events: {} as SuspicionEvent },
  actions: { endLife: effect() },
}).createMachine({
  id: 'suspicion',
  meta: failures({
    what: 'node lease revoked',
    code: 'MANAGER_LIFE_LOST',
    on: {
      OUTLASTED: 'the lease controller received no heartbeat within the TTL',
    },
  }),
  initial: 'standing',
  states: {
    standing: {
      description: 'Heartbeats arrive and are acknowledged.',
      // COMMITTED: the node has ended its lease itself.
      on: { OUTLASTED: 'ending', COMMITTED: 'ended' },
    },
    ending: {
      description:
        'One commit marks the lease as ended and starts its failover. Its heartbeats are no longer acknowledged.',
      entry: 'endLife',
      on: { COMMITTED: 'ended', REFUSED: 'standing' },
    },
    ended: {
      description: 'The lease has ended permanently. It is remembered so that stale updates are ignored.',
      type: 'final',
    },
  },
});
