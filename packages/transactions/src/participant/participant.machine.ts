/**
 * One transaction at one participant, as the node that acts for the participant sees it.
 *
 * After its vote, a participant may not decide by itself. It waits for the coordinator. If the coordinator is unresponsive, the node
 * resolves the transaction: it reads the outcome from the control store, and writes an abort there if no outcome was recorded.
 */
import { effect } from '@cluster/core';
import { failures } from '@cluster/core/support';
import { setup } from 'xstate';

export type ParticipantEvent =
  /** The participant is being asked for its vote, or the transaction was found prepared. */
  | { readonly type: 'PREPARED' }
  /** The connection to the coordinator was lost some time ago, or the coordinator's lease has ended. */
  | { readonly type: 'COORDINATOR_LOST' }
  /** The transaction has timed out. */
  | { readonly type: 'DEADLINE' }
  | { readonly type: 'COMMITTED' }
  | { readonly type: 'ABORTED' }
  /** The participant has applied the outcome. */
  | { readonly type: 'DONE' };

/** One transaction at a database: from its first statement to its outcome. */
export const participantMachine = setup({
  types: { events: {} as ParticipantEvent },
  actions: {
    resolveOutcome: effect(),
    finish: effect<{ outcome: 'committed' | 'aborted' }>(),
    forget: effect(),
  },
}).createMachine({
  id: 'transactions.participant',
  meta: failures(
    {
      what: 'transaction abandoned',
      code: 'MANAGER_TRANSACTION_REFUSED',
      from: ['working'],
      on: {
        COORDINATOR_LOST: 'its coordinator is unreachable, or has lost its node lease',
        DEADLINE: 'its coordinator did not finish it in time',
      },
    },
    {
      what: 'transaction in doubt',
      code: 'MANAGER_TRANSACTION_UNKNOWN',
      from: ['prepared'],
      on: {
        COORDINATOR_LOST: 'its coordinator was lost after the vote',
        DEADLINE: 'its coordinator sent no decision in time',
      },
    },
  ),
  initial: 'working',
  states: {
    working: {
      description:
        'Statements have run provisionally. The participant has not voted, so it may abort at any time.',
      on: {
        PREPARED: 'prepared',
        ABORTED: 'aborting',
        COORDINATOR_LOST: 'aborting',
        DEADLINE: 'aborting',
        // COMMITTED is missing, because there is no commit without this participant's vote.
      },
    },
    prepared: {
      description:
        'The transaction is in doubt, and the participant holds its locks. Only the coordinator and the control store know the outcome.',
      on: {
        COMMITTED: 'committing',
        ABORTED: 'aborting',
        COORDINATOR_LOST: 'resolving',
        DEADLINE: 'resolving',
      },
    },
    resolving: {
      description:
        'The coordinator is unresponsive. The node reads the outcome from the control store, and retries until that is reachable.',
      entry: 'resolveOutcome',
      on: { COMMITTED: 'committing', ABORTED: 'aborting' },
    },
    committing: {
      description:
        'The transaction is committed. The commit is retried until the participant has applied it.',
      entry: { type: 'finish', params: { outcome: 'committed' } },
      on: { DONE: 'finished' },
    },
    aborting: {
      description:
        'The transaction is aborted. The rollback is retried until the participant has applied it.',
      entry: { type: 'finish', params: { outcome: 'aborted' } },
      on: { DONE: 'finished' },
    },
    finished: {
      description: 'The participant has released its locks.',
      entry: 'forget',
    },
  },
});
