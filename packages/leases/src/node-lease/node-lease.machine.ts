/** A node's own lease, on which all its ownership depends. See decision 0022. The `beats` model explores all its schedules. */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type NodeLeaseEvent =
  /** A part of this node wants to own something. */
  | { readonly type: 'NEEDED' }
  /** The new lease is in the control store. */
  | { readonly type: 'ACQUIRED' }
  | { readonly type: 'HEARTBEAT_ACKED' }
  /** The last confirmed heartbeat is too old. */
  | { readonly type: 'EXPIRED' }
  /** The monotonic clock and the wall clock have diverged: the machine was suspended, or one of them jumped. */
  | { readonly type: 'CLOCK_SKEW' }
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
    acquireLease: effect(),
    sendHeartbeat: effect(),
    notifyHeld: effect(),
    notifyLapsed: effect(),
    notifyEnded: effect(),
  },
}).createMachine({
  id: 'leases.nodeLease',
  meta: failures(
    {
      what: 'node lease lapsed',
      code: 'MANAGER_LIFE_LOST',
      on: {
        EXPIRED: 'no lease heartbeat was acknowledged within the TTL',
        CLOCK_SKEW: 'the host was suspended, or its clock jumped',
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
      on: { NEEDED: 'acquiring' },
    },
    acquiring: {
      description: "Writing a new lease to the control store, once this node's previous lease has ended.",
      entry: 'acquireLease',
      on: { ACQUIRED: 'held' },
    },
    held: {
      description:
        'A heartbeat was acknowledged within the TTL, so the lease cannot have expired. The node may use what it owns.',
      entry: 'notifyHeld',
      on: {
        EXPIRED: 'lapsed',
        CLOCK_SKEW: 'lapsed',
        STORE_IN_DOUBT: 'lapsed',
        RELEASED: 'releasing',
        ENDED: 'ended',
      },
    },
    lapsed: {
      description: 'The lease may have expired. The node does not use it until a heartbeat is acknowledged.',
      entry: ['notifyLapsed', 'sendHeartbeat'],
      on: { HEARTBEAT_ACKED: 'held', RELEASED: 'releasing', ENDED: 'ended' },
    },
    releasing: {
      description:
        'Releasing the lease; heartbeats have stopped. If the release is not committed, the lease controller expires it.',
      entry: 'notifyLapsed',
      on: { ENDED: 'ended' },
    },
    ended: {
      description: 'The lease has ended and other nodes take over its work. The node needs a new lease.',
      entry: 'notifyEnded',
      on: { NEEDED: 'acquiring' },
    },
  },
});
