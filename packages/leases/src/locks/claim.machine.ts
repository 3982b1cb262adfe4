/**
 * One claim: a caller's position in the wait queue of a distributed lock. Claims are control store records, ordered by
 * revision. The first claim whose node lease is valid holds the lock.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type ClaimEvent =
  /** The claim is in the control store. */
  | { readonly type: 'WRITTEN' }
  /** The control store rejected the claim, or the outcome is unknown. */
  | { readonly type: 'FAILED' }
  /** No earlier claim counts any more, and the lease of this node is valid. */
  | { readonly type: 'FIRST' }
  /** The claim is first, but the era of the fencing tokens was raised after it was written. */
  | { readonly type: 'ERA_RAISED' }
  /** The caller released the lock or cancelled the wait. */
  | { readonly type: 'RELEASED' }
  /** This node's lease may have expired, so another caller may already hold the lock. */
  | { readonly type: 'LAPSED' }
  /** The lease of this node has ended, and the claim with it. */
  | { readonly type: 'ENDED' }
  /** The claim is no longer in the control store. */
  | { readonly type: 'REMOVED' };

/** A caller's position in the wait queue of a distributed lock. */
export const claimMachine = setup({
  types: { events: {} as ClaimEvent },
  actions: {
    write: effect(),
    look: effect(),
    remove: effect(),
    tellHeld: effect(),
    tellLost: effect(),
    forget: effect(),
  },
}).createMachine({
  id: 'claim',
  meta: failures(
    {
      what: 'lock lost',
      code: 'MANAGER_LEASE_LOST',
      from: ['held'],
      warns: true,
      on: {
        LAPSED: 'the node lease lapsed',
        ENDED: 'the node lease ended',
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
        FAILED: 'leaving',
        RELEASED: 'withdrawing',
        ENDED: { target: 'writing', reenter: true },
      },
    },
    withdrawing: {
      description: 'The caller cancelled. The claim is removed once the write in flight completes.',
      on: { WRITTEN: 'leaving', FAILED: 'leaving', ENDED: 'gone' },
    },
    waiting: {
      description: 'Queued. Checks for earlier claims now and after each change.',
      entry: 'look',
      // A claim that ended with its node's lease has lost its position in the queue.
      on: {
        FIRST: 'held',
        ERA_RAISED: 'requeuing',
        RELEASED: 'leaving',
        ENDED: 'writing',
        REMOVED: 'writing',
      },
    },
    requeuing: {
      description: 'Its fencing token would be too low. Removing the claim, to write a new one.',
      entry: 'remove',
      on: { REMOVED: 'writing', ENDED: 'writing', RELEASED: 'leaving' },
    },
    held: {
      description: 'This caller holds the lock exclusively.',
      entry: 'tellHeld',
      on: {
        RELEASED: 'leaving',
        LAPSED: { target: 'leaving', actions: 'tellLost' },
        ENDED: { target: 'gone', actions: 'tellLost' },
        REMOVED: { target: 'gone', actions: 'tellLost' },
      },
    },
    leaving: {
      description:
        'The caller no longer uses the lock. Removing the claim, so that the next waiter acquires it.',
      entry: 'remove',
      on: { REMOVED: 'gone', ENDED: 'gone' },
    },
    gone: { description: 'The claim no longer exists.', entry: 'forget', type: 'final' },
  },
});
