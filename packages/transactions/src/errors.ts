import { type ErrorKind, errorMaker } from '@cluster/core/support';
import { leasesErrors } from '@cluster/leases/support';

/** The error codes of this package, each with its fault and advice. */
export const transactionsErrors = {
  ...leasesErrors,
  MANAGER_TRANSACTION_REFUSED: {
    fault: 'environment',
    advice: 'The transaction was rolled back. Retry it from the start, as transactions.run() does.',
    retry: 'safe',
  },
  MANAGER_TRANSACTION_UNKNOWN: {
    fault: 'environment',
    advice:
      'The transaction was either committed or rolled back, atomically. Read the data before you retry it.',
    retry: 'unsafe',
  },
  MANAGER_TRANSACTION_ENDED: {
    fault: 'caller',
    advice: 'Begin a new transaction. A transaction ends when it commits, aborts or times out.',
  },
  MANAGER_TRANSACTION_TOO_LARGE: {
    fault: 'caller',
    advice: 'Change many rows per statement, or split the work into several transactions.',
  },
  MANAGER_PARTICIPANT_UNKNOWN: {
    fault: 'caller',
    advice: 'Pass the database to create(), in `participants` or `shards`, on at least one live node.',
  },
  MANAGER_PARTICIPANT_FAILED: {
    fault: 'environment',
    advice: 'Check the cause. Each of the four methods of a participant must complete exactly once.',
  },
  MANAGER_DATA_HELD: {
    fault: 'environment',
    advice:
      'A transaction holds the database lock, and nothing was written. Retry the write, with the next sequence number if you manage the session yourself.',
    retry: 'safe',
  },
} as const satisfies Readonly<Record<string, ErrorKind>>;

/** A code of `transactionsErrors`. */
export type TransactionsErrorCode = keyof typeof transactionsErrors;

/** Creates an error of this package, for example when a database rejects a write because a transaction holds its lock. */
export const transactionsError = errorMaker<TransactionsErrorCode>(transactionsErrors);
