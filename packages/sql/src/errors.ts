import { ClusterError } from '@cluster/core';
import { type StatementResult, transactionsError } from '@cluster/transactions';
import type { SqlFailure, SqlResult } from './results.ts';

const refused = 'The database refused the statement: ';

/** A refusal by the database itself (a constraint, a missing table): the same on every node. */
const rejected = (error: string): ClusterError =>
  new ClusterError({
    code: 'SQL_REJECTED',
    fault: 'caller',
    message: `${refused}${error}.`,
    advice: 'Correct the statement or its values.',
    retry: 'useless',
  });

const tooLarge = (error: string): ClusterError =>
  new ClusterError({
    code: 'SQL_RESULT_TOO_LARGE',
    fault: 'caller',
    message: `The statement was refused: ${error}.`,
    advice: 'Ask for fewer rows or columns, or read them with rows(), which has no such limit.',
    retry: 'useless',
  });

/** Refuses a write that would take the space that the log needs. */
export const diskFull = (dir: string): ClusterError =>
  new ClusterError({
    code: 'SQL_DISK_FULL',
    fault: 'environment',
    message: `The disk of ${dir} is almost full, so this node takes no writes.`,
    advice: 'Free space there, or write at another node.',
  });

/** A write waits in the log, and all later ones behind it, because no copy can apply it. */
export const waiting = (cause: ClusterError, entry: number): ClusterError =>
  new ClusterError({
    code: 'SQL_WRITES_WAIT',
    fault: 'environment',
    message: `No node can apply the write in entry ${entry} of the log, and later ones wait for it. ${cause.message}`,
    advice: `Free space on the disks: then the nodes go on by themselves. If the write needs more than they have, stop all nodes, and start them with \`skipEntries: [${entry}]\`.`,
    cause,
  });

/** The error for a failed statement. */
export function errorOf({ error, held, tooLarge: isTooLarge }: SqlFailure): ClusterError {
  if (held === true) return transactionsError('MANAGER_DATA_HELD', `The write was rejected: ${error}.`);
  return isTooLarge === true ? tooLarge(error) : rejected(error);
}

/** @throws ClusterError for a failed statement. */
export function accepted(result: SqlResult): StatementResult {
  if (!result.ok) throw errorOf(result);
  const { columns, rows, rowsAffected, lastInsertRowid } = result;
  return { columns, rows, rowsAffected, lastInsertRowid };
}

/** What SQLite has said about a statement. Null for other errors. */
export const statementFailure = ({ code, message }: ClusterError): string | null =>
  code === 'SQL_REJECTED' && message.startsWith(refused) ? message.slice(refused.length, -1) : null;
