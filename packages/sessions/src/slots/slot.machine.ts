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
  | { readonly type: 'WANTED' }
  /** This lease has seen a new record, which has no `next`. */
  | { readonly type: 'UNWANTED' }
  /** The leases in `next` have nearly every state. `patienceMs`: how long new requests may wait for the running ones. */
  | { readonly type: 'COPIED'; readonly patienceMs: number }
  /** No request is running, and the leases in `next` have every state. */
  | { readonly type: 'QUIET' }
  /** The handover was refused, and the record is as it was. */
  | { readonly type: 'REFUSED' }
  /** Callers have waited too long for a silent backup replica, or no other lease can hold one. */
  | { readonly type: 'COPY_SILENT' };

/** Whether this node serves a slot of the sessions. */
export const slotMachine = setup({
  types: { events: {} as SlotEvent },
  actions: {
    takeOver: effect(),
    release: effect(),
    copyToNext: effect(),
    stopCopying: effect(),
    holdRequests: effect(),
    resumeRequests: effect(),
    commitHandover: effect(),
    commitAlone: effect(),
  },
  delays: { patience: ({ event }) => (event.type === 'COPIED' ? event.patienceMs : 0) },
}).createMachine({
  id: 'manager.slot',
  meta: failures(
    {
      what: 'slot handover failed',
      code: 'MANAGER_SESSION_TIMEOUT',
      on: {
        'after patience': 'a running call or the next owner did not finish in time',
        REFUSED: 'the control store refused the handover',
      },
    },
    {
      what: 'session backup dropped',
      code: 'MANAGER_PEER_LOST',
      on: {
        COPY_SILENT: 'the backup replica does not respond',
      },
    },
  ),
  initial: 'elsewhere',
  states: {
    elsewhere: {
      description: 'Another lease owns the slot, or it has no owner. This lease may hold the backup replica.',
      on: { OWNED: 'owned' },
    },
    owned: {
      description: 'This lease owns the slot, and serves requests while it is valid.',
      entry: 'takeOver',
      exit: 'release',
      initial: 'serving',
      on: { MOVED: 'elsewhere' },
      states: {
        serving: {
          description: 'No migration is pending.',
          on: { WANTED: 'copying', COPY_SILENT: { actions: 'commitAlone' } },
        },
        copying: {
          description: 'Serving, while the next owner and backup replica catch up.',
          entry: 'copyToNext',
          on: {
            COPIED: 'holding',
            WANTED: { target: 'copying', reenter: true },
            UNWANTED: { target: 'serving', actions: 'stopCopying' },
            COPY_SILENT: { actions: 'commitAlone' },
          },
        },
        holding: {
          description:
            'New requests are queued until those in flight finish. If one takes too long, the queue resumes first.',
          entry: 'holdRequests',
          after: { patience: { target: 'copying', actions: 'resumeRequests' } },
          on: {
            QUIET: 'handing',
            WANTED: { target: 'copying', actions: 'resumeRequests' },
            UNWANTED: { target: 'serving', actions: ['stopCopying', 'resumeRequests'] },
            COPY_SILENT: { actions: 'commitAlone' },
          },
        },
        handing: {
          description: 'The handover commit is in flight. No request is served until its outcome is known.',
          entry: 'commitHandover',
          on: {
            // The record has changed and still names this lease, so the commit has happened already, or never will.
            WANTED: { target: 'copying', actions: 'resumeRequests' },
            UNWANTED: { target: 'serving', actions: ['stopCopying', 'resumeRequests'] },
            REFUSED: { target: 'serving', actions: ['stopCopying', 'resumeRequests'] },
          },
        },
      },
    },
  },
});
