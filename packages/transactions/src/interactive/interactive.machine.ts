/**
 * One interactive transaction on a replicated database, at the replica that runs it.
 *
 * It reads from a snapshot until it needs the write lock. Then it runs speculatively, on top of the commits that this node has proposed and
 * that have no result yet, so that it does not wait for their Raft round trip. Its results are therefore provisional. A client acts on
 * three of them: the commit, the rollback and a statement's error. Each is *confirmed* first: the writes that the transaction saw are
 * committed, and it has missed none that was acknowledged before it began. For a commit, the replicas check that. For the other two, this
 * node does.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type InteractiveEvent =
  /** `BEGIN IMMEDIATE`, or the first write. */
  | { readonly type: 'LOCK_NEEDED' }
  | { readonly type: 'LOCK_GRANTED' }
  | { readonly type: 'LOCK_FAILED' }
  /** A statement has failed, for example on a constraint. The transaction stays open. */
  | { readonly type: 'STATEMENT_FAILED'; readonly isConfirmed: boolean }
  | { readonly type: 'COMMIT'; readonly hasRun: boolean }
  | { readonly type: 'ROLLBACK'; readonly isConfirmed: boolean }
  /** Its time is up, its client has gone, or a result that the client saw has changed. */
  | { readonly type: 'ABORT' }
  /** Its statements have become a conditional commit. */
  | { readonly type: 'SEALED' }
  /** The replicas have applied the commit. */
  | { readonly type: 'APPLIED' }
  /** The replicas have rejected the commit, because another write came before it. */
  | { readonly type: 'REJECTED' }
  /** The commit has ended with an error. Its outcome may be unknown. */
  | { readonly type: 'COMMIT_FAILED' }
  | { readonly type: 'CONFIRMED' }
  /** A write that it saw was discarded, or its results cannot be confirmed. */
  | { readonly type: 'UNCONFIRMED' };

/** How an interactive transaction has ended. */
export type InteractiveOutcome = 'committed' | 'rolledBack' | 'failed';

/** One interactive transaction: from `BEGIN` to its outcome. */
export const interactiveMachine = setup({
  types: { events: {} as InteractiveEvent },
  guards: {
    hasRun: ({ event }) => event.type === 'COMMIT' && event.hasRun,
    sawUnconfirmed: ({ event }) => 'isConfirmed' in event && !event.isConfirmed,
  },
  delays: { catchUpDelay: 250 },
  actions: {
    requestLock: effect(),
    requestLockAgain: effect(),
    resume: effect(),
    rejectCall: effect(),
    catchUp: effect(),
    confirm: effect(),
    undo: effect(),
    seal: effect(),
    propose: effect(),
    withdraw: effect(),
    end: effect<{ outcome: InteractiveOutcome }>(),
  },
}).createMachine({
  id: 'transactions.interactive',
  meta: failures(
    {
      what: 'interactive transaction failed',
      code: 'MANAGER_TRANSACTION_REFUSED',
      on: {
        LOCK_FAILED: 'it did not get the write lock',
        COMMIT_FAILED: 'its commit failed',
        UNCONFIRMED: 'its results could not be confirmed',
      },
    },
    {
      what: 'interactive transaction aborted',
      code: 'MANAGER_TRANSACTION_REFUSED',
      to: 'failed',
      on: {
        ABORT: 'it timed out, lost its client or conflicted with another write',
        REJECTED: 'another write came before its commit',
      },
    },
  ),
  initial: 'reading',
  states: {
    reading: {
      description: 'It has no lock. Its queries read one snapshot of committed data.',
      on: { LOCK_NEEDED: 'locking', COMMIT: 'committed', ROLLBACK: 'rolledBack', ABORT: 'failed' },
    },
    locking: {
      description: 'It waits in the write queue of this node.',
      entry: 'requestLock',
      on: {
        LOCK_GRANTED: { target: 'executing', actions: 'resume' },
        LOCK_FAILED: { target: 'reading', actions: 'rejectCall' },
        ROLLBACK: 'rolledBack',
        ABORT: 'failed',
      },
    },
    executing: {
      description:
        'Its statements run on top of the pending commits, so their results are provisional. A slow transaction checks early that it has missed no write, because it may lose the lock.',
      after: { catchUpDelay: { actions: 'catchUp' } },
      on: {
        STATEMENT_FAILED: [{ guard: 'sawUnconfirmed', target: 'confirmingError' }, { actions: 'resume' }],
        COMMIT: [{ guard: 'hasRun', target: 'sealing' }, { target: 'committed' }],
        ROLLBACK: [{ guard: 'sawUnconfirmed', target: 'rollingBack' }, { target: 'rolledBack' }],
        ABORT: 'failed',
      },
    },
    confirmingError: {
      description:
        'A statement has failed. The client gets the error once the writes that caused it are committed.',
      entry: 'confirm',
      on: {
        CONFIRMED: { target: 'executing', actions: 'resume' },
        UNCONFIRMED: 'failed',
        ROLLBACK: 'rollingBack',
        ABORT: 'failed',
      },
    },
    rollingBack: {
      description:
        'Its writes are undone, and the next transaction runs. The rollback returns once the writes that it saw are committed.',
      entry: ['undo', 'confirm'],
      on: { CONFIRMED: 'rolledBack', UNCONFIRMED: 'failed' },
    },
    sealing: {
      description:
        'Deferred constraints are checked, and its writes become one commit that names the write before it. The next transaction may start.',
      entry: 'seal',
      on: { SEALED: 'committing', STATEMENT_FAILED: 'confirmingError', ABORT: 'failed' },
    },
    committing: {
      description: 'The commit is in flight, and only the Raft log decides its outcome.',
      entry: 'propose',
      on: { APPLIED: 'committed', REJECTED: 'relocking', COMMIT_FAILED: 'failed', ABORT: 'lastAttempt' },
    },
    lastAttempt: {
      description:
        'It was aborted while its commit was in flight. The commit keeps its outcome, and is not retried.',
      on: { APPLIED: 'committed', REJECTED: 'failed', COMMIT_FAILED: 'failed' },
    },
    relocking: {
      description:
        'Nothing was applied. It waits for the lock again, and commits if its results are unchanged.',
      entry: ['withdraw', 'requestLockAgain'],
      on: { LOCK_GRANTED: 'sealing', LOCK_FAILED: 'failed', ABORT: 'failed' },
    },
    committed: {
      description: 'Its writes are applied.',
      entry: { type: 'end', params: { outcome: 'committed' } },
    },
    rolledBack: {
      description: 'It has written nothing, and everything that its client saw was committed.',
      entry: { type: 'end', params: { outcome: 'rolledBack' } },
    },
    failed: {
      description: 'Its client gets an error, and must not rely on the results that it saw.',
      entry: { type: 'end', params: { outcome: 'failed' } },
    },
  },
});
