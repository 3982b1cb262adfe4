/** A node's own lease, on which all its ownership depends. See decision 0022. The `beats` model explores all its schedules. */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type NodeLeaseEvent =
  /** A part of this node wants to own something. */
  | { readonly type: 'NEEDED' }
  /** The new lease is in the control store. */
  | { readonly type: 'TAKEN' }
  | { readonly type: 'BEAT_CONFIRMED' }
  /** The last confirmed heartbeat is too old. */
  | { readonly type: 'EXPIRED' }
  /** The monotonic clock and the wall clock have diverged: the machine was suspended, or one of them jumped. */
  | { readonly type: 'CLOCKS_DIFFER' }
  /** The control store may have lost its records, and would then not wait for this lease. */
  | { readonly type: 'STORE_IN_DOUBT' }
  /** The node has handed off what it owned, and releases its lease. */
  | { readonly type: 'RELEASED' }
  /** The control store shows that this lease has ended. */
  | { readonly type: 'ENDED' };

/** Whether this node holds a valid lease, which it needs to own slots, locks and transactions. */
export const nodeLeaseMachine = setup({
  types: { events: {} as NodeLeaseEvent },
  actions: {
    takeLife: effect(),
    beat: effect(),
    tellHeld: effect(),
    tellLapsed: effect(),
    tellEnded: effect(),
  },
}).createMachine({
  id: 'life',
  meta: failures(
    {
      what: 'node lease lapsed',
      code: 'MANAGER_LIFE_LOST',
      on: {
        EXPIRED: 'no lease heartbeat was acknowledged within the TTL',
        CLOCKS_DIFFER: 'the host was suspended, or its clock jumped',
        STORE_IN_DOUBT: 'the control store may have lost its records',
      },
    },
    {
      what: 'node lease lost',
      code: 'MANAGER_LIFE_LOST',
      from: ['held', 'lapsed'],
      warns: true,
      on: {
        ENDED: 'the node lease has expired in the control store',
      },
    },
  ),
  initial: 'absent',
  states: {
    absent: {
      description: 'No lease: the node owns nothing and sends no heartbeats.',
      on: { NEEDED: 'taking' },
    },
    taking: {
      description: "Writing a new lease to the control store, once this node's previous lease has ended.",
      entry: 'takeLife',
      on: { TAKEN: 'held' },
    },
    held: {
      description:
        'A heartbeat was acknowledged within the TTL, so the lease cannot have expired. The node may use what it owns.',
      entry: 'tellHeld',
      on: {
        EXPIRED: 'lapsed',
        CLOCKS_DIFFER: 'lapsed',
        STORE_IN_DOUBT: 'lapsed',
        RELEASED: 'ending',
        ENDED: 'ended',
      },
    },
    lapsed: {
      description: 'The lease may have expired. The node does not use it until a heartbeat is acknowledged.',
      entry: ['tellLapsed', 'beat'],
      on: { BEAT_CONFIRMED: 'held', RELEASED: 'ending', ENDED: 'ended' },
    },
    ending: {
      description:
        'Releasing the lease; heartbeats have stopped. If the release is not committed, the lease controller expires it.',
      entry: 'tellLapsed',
      on: { ENDED: 'ended' },
    },
    ended: {
      description: 'The lease has ended and other nodes take over its work. The node needs a new lease.',
      entry: 'tellEnded',
      on: { NEEDED: 'taking' },
    },
  },
});
