/**
 * One claim: a caller's position in the wait queue of a distributed lock. Claims are control store records, ordered by
 * revision. The first claim whose node lease is valid holds the lock.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type LockEvent =
  /** The claim is in the control store. */
  | { readonly type: 'WRITTEN' }
  /** The control store rejected the claim, or the outcome is unknown. */
  | { readonly type: 'FAILED' }
  /** No earlier claim counts any more, and the lease of this node is valid. */
  | { readonly type: 'FIRST_IN_QUEUE' }
  /** The claim is first, but the era of the fencing tokens was raised after it was written. */
  | { readonly type: 'ERA_RAISED' }
  /** The caller released the lock or cancelled the wait. */
  | { readonly type: 'RELEASED' }
  /** This node's lease may have expired, so another caller may already hold the lock. */
  | { readonly type: 'LEASE_LAPSED' }
  /** The lease of this node has ended, and the claim with it. */
  | { readonly type: 'LEASE_ENDED' }
  /** The claim is no longer in the control store. */
  | { readonly type: 'REMOVED' };

/** A caller's position in the wait queue of a distributed lock. */
export const lockMachine = setup({
  types: { events: {} as LockEvent },
  actions: {
    write: effect(),
    checkQueue: effect(),
    remove: effect(),
    notifyAcquired: effect(),
    notifyLost: effect(),
    forget: effect(),
  },
}).createMachine({
  id: 'leases.lock',
  meta: failures(
    {
      what: 'lock lost',
      code: 'MANAGER_LEASE_LOST',
      from: ['held'],
      warns: true,
      on: {
        LEASE_LAPSED: 'the node lease lapsed',
        LEASE_ENDED: 'the node lease ended',
        REMOVED: 'its record was removed from the control store',
      },
    },
    {
      what: 'lock claim failed',
      code: 'MANAGER_RECORDS_UNAVAILABLE',
      from: ['writing'],
      on: {
        FAILED: 'the claim could not be written',
      },
    },
  ),
  initial: 'writing',
  states: {
    writing: {
      description: 'Writing the claim, as soon as this node has a lease.',
      entry: 'write',
      on: {
        WRITTEN: 'waiting',
        FAILED: 'releasing',
        RELEASED: 'cancelling',
        LEASE_ENDED: { target: 'writing', reenter: true },
      },
    },
    cancelling: {
      description: 'The caller cancelled. The claim is removed once the write in flight completes.',
      on: { WRITTEN: 'releasing', FAILED: 'releasing', LEASE_ENDED: 'released' },
    },
    waiting: {
      description: 'Queued. Checks for earlier claims now and after each change.',
      entry: 'checkQueue',
      // A claim that ended with its node's lease has lost its position in the queue.
      on: {
        FIRST_IN_QUEUE: 'held',
        ERA_RAISED: 'requeuing',
        RELEASED: 'releasing',
        LEASE_ENDED: 'writing',
        REMOVED: 'writing',
      },
    },
    requeuing: {
      description: 'Its fencing token would be too low. Removing the claim, to write a new one.',
      entry: 'remove',
      on: { REMOVED: 'writing', LEASE_ENDED: 'writing', RELEASED: 'releasing' },
    },
    held: {
      description: 'This caller holds the lock exclusively.',
      entry: 'notifyAcquired',
      on: {
        RELEASED: 'releasing',
        LEASE_LAPSED: { target: 'releasing', actions: 'notifyLost' },
        LEASE_ENDED: { target: 'released', actions: 'notifyLost' },
        REMOVED: { target: 'released', actions: 'notifyLost' },
      },
    },
    releasing: {
      description:
        'The caller no longer uses the lock. Removing the claim, so that the next waiter acquires it.',
      entry: 'remove',
      on: { REMOVED: 'released', LEASE_ENDED: 'released' },
    },
    released: { description: 'The claim no longer exists.', entry: 'forget', type: 'final' },
  },
});
