/** Errors as SQLite clients expect them: with a code such as `SQLITE_CONSTRAINT`, and SQLite's own message. */
import { type BrokenConstraint, brokenConstraint, ClusterError } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { sqlErrors } from '../../error-codes.ts';
import { errorOf, statementFailure } from '../../errors.ts';
import type { SqlFailure, SqlResult, SqlSuccess } from '../../results.ts';
import { generalError } from '../sqlite/driver.ts';

/** Names by extended result code: https://sqlite.org/rescode.html */
const codeNames = new Map([
  [11, 'CORRUPT'],
  [18, 'TOOBIG'],
  [19, 'CONSTRAINT'],
  [20, 'MISMATCH'],
  [25, 'RANGE'],
  [275, 'CONSTRAINT_CHECK'],
  [787, 'CONSTRAINT_FOREIGNKEY'],
  [1299, 'CONSTRAINT_NOTNULL'],
  [1555, 'CONSTRAINT_PRIMARYKEY'],
  [1811, 'CONSTRAINT_TRIGGER'],
  [2067, 'CONSTRAINT_UNIQUE'],
  [2579, 'CONSTRAINT_ROWID'],
  [3091, 'CONSTRAINT_DATATYPE'],
]);
/** For failures without a result code. */
const codesByMessage = [
  [/^UNIQUE constraint/, 2067],
  [/^NOT NULL constraint/, 1299],
  [/^FOREIGN KEY constraint|^rows of .* refer to rows of .* that do not exist$/s, 787],
  [/^CHECK constraint/, 275],
  [/^cannot store \w+ value in/, 3091],
  [/^datatype mismatch$/, 20],
  [/^string or blob too big$/, 18],
] as const;
const busy = 5;

/** An error with the fields of `LibsqlError`, which applications and ORMs read. */
export class SqliteError extends Error {
  /**
   * Such as `SQLITE_CONSTRAINT`. After `SQLITE_BUSY` nothing was applied: retry the transaction. If it may have been applied, the error
   * keeps its own code, such as `MANAGER_TRANSACTION_UNKNOWN`.
   */
  readonly code: string;
  /** Such as `SQLITE_CONSTRAINT_UNIQUE`. */
  readonly extendedCode?: string;
  /** The number of the extended code. */
  readonly rawCode?: number;
  /** The message without the code. */
  readonly reason: string;

  constructor(
    code: string,
    message: string,
    more: { extendedCode?: string; rawCode?: number; cause?: unknown } = {},
  ) {
    super(`${code}: ${message}`, more.cause === undefined ? undefined : { cause: more.cause });
    this.name = 'LibsqlError';
    this.code = code;
    this.reason = message;
    if (more.extendedCode !== undefined) this.extendedCode = more.extendedCode;
    const rawCode = more.rawCode ?? (code === 'SQLITE_BUSY' ? busy : undefined);
    if (rawCode !== undefined) this.rawCode = rawCode;
  }

  /** The constraint that the statement violated; null for any other error. */
  get constraint(): BrokenConstraint | null {
    return brokenConstraint(this);
  }

  /** The error for a failed statement. */
  static of(failure: SqlFailure): SqliteError {
    if (failure.held === true) return new SqliteError('SQLITE_BUSY', failure.error);
    const cause = errorOf(failure);
    return failure.tooLarge === true
      ? SqliteError.from(cause)
      : rejection(failure.error, failure.code, cause);
  }

  /** The error that a client gets for any other. */
  static from(error: unknown): SqliteError {
    if (error instanceof SqliteError) return error;
    if (!ClusterError.is(error))
      return new SqliteError('SQLITE_ERROR', describeError(error), { cause: error });
    const { code, message, advice, retry } = error;
    // Nothing was applied, so the client may retry. Errors of the database itself, such as a full disk, keep their codes.
    if (retry === 'safe' && !Object.hasOwn(sqlErrors, code))
      return new SqliteError('SQLITE_BUSY', `${message} ${advice}`, { cause: error });
    const failure = statementFailure(error);
    if (failure === null) return new SqliteError(code, `${message} ${advice}`, { cause: error });
    return rejection(failure, undefined, error);
  }
}

function rejection(message: string, code: number = generalError, cause?: unknown): SqliteError {
  const named = codesByMessage.find(([pattern]) => pattern.test(message))?.[1];
  const rawCode = code === generalError ? (named ?? code) : code;
  const [primary = 'ERROR', extended] = [
    codeNames.get(rawCode & 0xff),
    rawCode > 0xff && codeNames.get(rawCode),
  ];
  return new SqliteError(`SQLITE_${primary}`, message, {
    rawCode,
    cause,
    ...(typeof extended === 'string' && { extendedCode: `SQLITE_${extended}` }),
  });
}

/** @throws SqliteError for a failed statement. */
export function succeeded(result: SqlResult): SqlSuccess {
  if (result.ok) return result;
  throw SqliteError.of(result);
}
