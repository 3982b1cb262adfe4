/**
 * How one node holds the lock of a replicated database for its interactive write transactions.
 *
 * Taking and releasing the lock each cost a Raft round trip. So the node keeps it for a time slice, and runs many transactions under
 * it. The lock only prevents conflicts: replicas validate each commit against the data, regardless of the lock holder.
 *
 * If no other writer has requested the lock, the node keeps it after a commit, so that its next transaction waits only for its own
 * commit. Each commit renews the lock. The first other writer that is refused ends this.
 *
 * A Raft log entry costs every replica more than a short transaction does. So while transactions are queued, commits wait for each
 * other, and are proposed together (group commit). A transaction with no queue behind it is never delayed.
 */
import { effect } from '@cluster/core';
import { setup } from 'xstate';

export type WriteQueueEvent =
  /** A transaction is waiting. */
  | { readonly type: 'REQUESTED' }
  | { readonly type: 'LOCK_ACQUIRED' }
  | { readonly type: 'LOCK_FAILED' }
  /** The replicas have rejected a commit, so the lock was probably lost. */
  | { readonly type: 'CONFLICT' }
  /** A transaction is ready to commit, and the queued ones will be soon. */
  | { readonly type: 'COMMIT_DELAYED' }
  /** No further commit is worth waiting for. */
  | { readonly type: 'GROUP_COMPLETE' }
  /** No transaction is running, and no commit is in flight. */
  | { readonly type: 'DRAINED'; readonly mayKeep?: boolean }
  /** Another writer waits for the lock, or this node has lost it. */
  | { readonly type: 'CONTENDED' };

/** The queue of one node's interactive write transactions. */
export const writeQueueMachine = setup({
  types: { events: {} as WriteQueueEvent },
  delays: { timeSlice: 100, lockTimeout: 2000, commitDelay: 25, keepTime: 500 },
  guards: { isUncontended: ({ event }) => event.type === 'DRAINED' && event.mayKeep === true },
  actions: {
    acquireLock: effect(),
    releaseLock: effect(),
    rejectFirst: effect(),
    keepLock: effect(),
    startAdmitting: effect(),
    stopAdmitting: effect(),
    proposeGroup: effect(),
  },
}).createMachine({
  id: 'transactions.writeQueue',
  initial: 'idle',
  states: {
    idle: {
      description: 'This node does not hold the lock, and no transaction is waiting.',
      on: { REQUESTED: 'acquiring' },
    },
    acquiring: {
      description: 'A request for the lock is in the Raft log, or waits for another node to release it.',
      entry: 'acquireLock',
      on: { LOCK_ACQUIRED: 'holding', LOCK_FAILED: { target: 'idle', actions: 'rejectFirst' } },
    },
    kept: {
      description: 'This node holds the lock for its next transaction. No other writer waits.',
      entry: 'keepLock',
      after: { keepTime: { target: 'idle', actions: 'releaseLock' } },
      on: { REQUESTED: 'holding', CONTENDED: { target: 'idle', actions: 'releaseLock' } },
    },
    holding: {
      description:
        'All other writers of the cluster wait. A transaction that outlasts the lock timeout continues optimistically.',
      type: 'parallel',
      after: { lockTimeout: { target: 'idle', actions: 'releaseLock' } },
      on: {
        DRAINED: [
          { guard: 'isUncontended', target: 'kept' },
          { target: 'idle', actions: 'releaseLock' },
        ],
      },
      states: {
        admission: {
          description: 'Whether further transactions may start under this lock.',
          initial: 'admitting',
          states: {
            admitting: {
              description:
                'Transactions run one at a time. The next starts as soon as the previous one has run its last statement.',
              entry: 'startAdmitting',
              after: { timeSlice: 'draining' },
              on: { CONFLICT: 'draining' },
            },
            draining: {
              description: 'No further transaction starts, so that other writers get the lock.',
              entry: 'stopAdmitting',
            },
          },
        },
        commits: {
          description: 'Group commit.',
          initial: 'proposed',
          states: {
            proposed: {
              description: 'No commit is being delayed.',
              on: { COMMIT_DELAYED: 'collecting' },
            },
            collecting: {
              description: 'Commits wait for those of the next transactions, to share a Raft log entry.',
              exit: 'proposeGroup',
              after: { commitDelay: 'proposed' },
              on: { GROUP_COMPLETE: 'proposed' },
            },
          },
        },
      },
    },
  },
});
