/**
 * A slot as one node lease sees it: whether the lease owns the slot, and how it hands the slot over.
 *
 * While the lease is valid, only its node may give the slot away. It keeps serving until the leases in `next` have
 * caught up. Then it queues new requests, finishes those in flight, and commits the handover. It serves nothing until
 * it knows the outcome of that commit.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type SlotEvent =
  /** The record names this lease as the owner. */
  | { readonly type: 'OWNED' }
  /** The record names another owner, or this lease has ended. */
  | { readonly type: 'MOVED' }
  /** This lease has seen a new record, which has a `next`. */
  | { readonly type: 'MIGRATION_REQUESTED' }
  /** This lease has seen a new record, which has no `next`. */
  | { readonly type: 'MIGRATION_CANCELLED' }
  /** The leases in `next` have nearly every state. `drainTimeoutMs`: how long new requests may wait for the running ones. */
  | { readonly type: 'CAUGHT_UP'; readonly drainTimeoutMs: number }
  /** No request is running, and the leases in `next` have every state. */
  | { readonly type: 'DRAINED' }
  /** The handover was refused, and the record is as it was. */
  | { readonly type: 'REFUSED' }
  /** Callers have waited too long for a silent backup replica, or no other lease can hold one. */
  | { readonly type: 'BACKUP_TIMEOUT' };

/** Whether this node serves a slot of the sessions. */
export const slotMachine = setup({
  types: { events: {} as SlotEvent },
  actions: {
    takeOver: effect(),
    release: effect(),
    replicateToTarget: effect(),
    stopReplicating: effect(),
    holdRequests: effect(),
    resumeRequests: effect(),
    commitHandover: effect(),
    commitWithoutBackup: effect(),
  },
  delays: { drainTimeout: ({ event }) => (event.type === 'CAUGHT_UP' ? event.drainTimeoutMs : 0) },
}).createMachine({
  id: 'sessions.slot',
  meta: failures(
    {
      what: 'slot handover failed',
      code: 'MANAGER_SESSION_TIMEOUT',
      on: {
        'after drainTimeout': 'a running call or the next owner did not finish in time',
        REFUSED: 'the control store refused the handover',
      },
    },
    {
      what: 'session backup dropped',
      code: 'MANAGER_PEER_LOST',
      on: {
        BACKUP_TIMEOUT: 'the backup replica does not respond',
      },
    },
  ),
  initial: 'notOwned',
  states: {
    notOwned: {
      description: 'Another lease owns the slot, or it has no owner. This lease may hold the backup replica.',
      on: { OWNED: 'owned' },
    },
    owned: {
      description: 'This lease owns the slot, and serves requests while it is valid.',
      entry: 'takeOver',
      exit: 'release',
      initial: 'serving',
      on: { MOVED: 'notOwned' },
      states: {
        serving: {
          description: 'No migration is pending.',
          on: { MIGRATION_REQUESTED: 'replicating', BACKUP_TIMEOUT: { actions: 'commitWithoutBackup' } },
        },
        replicating: {
          description: 'Serving, while the next owner and backup replica catch up.',
          entry: 'replicateToTarget',
          on: {
            CAUGHT_UP: 'draining',
            MIGRATION_REQUESTED: { target: 'replicating', reenter: true },
            MIGRATION_CANCELLED: { target: 'serving', actions: 'stopReplicating' },
            BACKUP_TIMEOUT: { actions: 'commitWithoutBackup' },
          },
        },
        draining: {
          description:
            'New requests are queued until those in flight finish. If one takes too long, the queue resumes first.',
          entry: 'holdRequests',
          after: { drainTimeout: { target: 'replicating', actions: 'resumeRequests' } },
          on: {
            DRAINED: 'handingOff',
            MIGRATION_REQUESTED: { target: 'replicating', actions: 'resumeRequests' },
            MIGRATION_CANCELLED: { target: 'serving', actions: ['stopReplicating', 'resumeRequests'] },
            BACKUP_TIMEOUT: { actions: 'commitWithoutBackup' },
          },
        },
        handingOff: {
          description: 'The handover commit is in flight. No request is served until its outcome is known.',
          entry: 'commitHandover',
          on: {
            // The record has changed and still names this lease, so the commit has happened already, or never will.
            MIGRATION_REQUESTED: { target: 'replicating', actions: 'resumeRequests' },
            MIGRATION_CANCELLED: { target: 'serving', actions: ['stopReplicating', 'resumeRequests'] },
            REFUSED: { target: 'serving', actions: ['stopReplicating', 'resumeRequests'] },
          },
        },
      },
    },
  },
});
