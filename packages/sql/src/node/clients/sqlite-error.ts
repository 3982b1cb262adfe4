/** Errors as clients of SQLite know them: with a code such as `SQLITE_CONSTRAINT`, and what SQLite itself says. */
import { type BrokenConstraint, brokenConstraint, ClusterError, describeError } from '@cluster/core';
import { sqlErrors } from '../../error-codes.ts';
import { statementFailure } from '../../errors.ts';

/** Beginnings of messages, each with its extended code and number. */
const constraints = [
  [/^UNIQUE constraint/, 'SQLITE_CONSTRAINT_UNIQUE', 2067],
  [/^NOT NULL constraint/, 'SQLITE_CONSTRAINT_NOTNULL', 1299],
  [
    /^FOREIGN KEY constraint|^rows of .* refer to rows of .* that do not exist$/s,
    'SQLITE_CONSTRAINT_FOREIGNKEY',
    787,
  ],
  [/^CHECK constraint/, 'SQLITE_CONSTRAINT_CHECK', 275],
  [/^cannot store \w+ value in/, 'SQLITE_CONSTRAINT_DATATYPE', 3091],
] as const;
const busy = 5;
const general = 1;

/** An error with the fields of `LibsqlError`, which programs and their tools read. */
export class SqliteError extends Error {
  /**
   * Such as `SQLITE_CONSTRAINT`. With `SQLITE_BUSY` nothing has happened: repeat the transaction. Where it may have happened, the error keeps its own
   * code, such as `MANAGER_TRANSACTION_UNKNOWN`.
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

  /** The rule of a table that a statement has broken; null for any other error. */
  get constraint(): BrokenConstraint | null {
    return brokenConstraint(this);
  }

  /** The error that a client gets for one of the cluster. */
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
    const [, extendedCode, rawCode] = constraints.find(([pattern]) => pattern.test(failure)) ?? [];
    return extendedCode === undefined
      ? new SqliteError('SQLITE_ERROR', failure, { rawCode: general, cause: error })
      : new SqliteError('SQLITE_CONSTRAINT', failure, { extendedCode, rawCode, cause: error });
  }
}
