/** The only module that uses the SQLite driver. It works around the driver's bugs. */
import type { SqlValue } from '@cluster/transactions';
import type { SqlColumn } from '../../results.ts';
import { parkIfExiting } from '../threads/exit-gate.ts';
import {
  backup,
  constants,
  DatabaseSync,
  type DatabaseSyncInstance,
  type StatementSyncInstance,
} from '@photostructure/sqlite';

/** Authorizer action codes and return codes. */
export const codes = constants;

/** Returns one of `codes`. The first two strings depend on the action: usually a table name and a column name. */
type Authorizer = (
  action: number,
  first: string | null,
  second: string | null,
  schema: string | null,
  within: string | null,
) => number;
/** A function that statements can call. */
type SqlFunction = (...args: (null | number | bigint | string | Uint8Array)[]) => SqlValue;

/** Extended result codes: https://sqlite.org/rescode.html */
export const generalError = 1;
export const foreignKeyError = 787;
export const triggerError = 1811;

/** SQLite's extended result code. The driver omits it for errors that occur while rows are read. */
export function resultCodeOf(error: unknown): number | undefined {
  const code = error instanceof Error && 'errcode' in error ? error.errcode : undefined;
  return typeof code === 'number' ? code : undefined;
}

/** Whether SQLite has raised the error, and not JavaScript. */
export const isSqliteError = (error: unknown): boolean =>
  error instanceof Error && 'code' in error && error.code === 'ERR_SQLITE_ERROR';

/** An open database file. */
export class DatabaseFile {
  readonly #database: DatabaseSyncInstance;

  constructor(path: string, options: { readonly readOnly?: boolean; readonly timeout?: number } = {}) {
    this.#database = new DatabaseSync(path, options);
  }

  get isTransaction(): boolean {
    return this.#database.isTransaction;
  }

  /** Runs statements without parameters and results. */
  exec(sql: string): void {
    this.#database.exec(sql);
  }

  /** The value of a scalar query. It needs no statement object, which would keep the file open after {@link close}. */
  scalar(sql: string): SqlValue {
    let found: SqlValue = null;
    this.define('keep_value', (value = null) => ((found = value), null), false);
    this.exec(`SELECT keep_value((${sql}))`);
    return found;
  }

  prepare(sql: string): PreparedStatement {
    return new PreparedStatement(this.#database.prepare(sql));
  }

  /** @param valueBytesMax longest text or blob. */
  restrict(valueBytesMax: number, authorizer: Authorizer): void {
    this.#database.enableDefensive(true);
    this.#database.limits.length = valueBytesMax;
    this.#database.setAuthorizer(authorizer);
  }

  /** Runs work that may update `sqlite_schema`, and then reloads the schema. */
  editSchema(work: () => void): void {
    this.#database.enableDefensive(false);
    this.#database.exec('PRAGMA writable_schema = ON');
    try {
      work();
    } finally {
      this.#database.exec('PRAGMA writable_schema = RESET');
      this.#database.enableDefensive(true);
    }
  }

  /** @param isPure whether equal arguments always give the same result, so that indexes may use it. */
  define(name: string, call: SqlFunction, isPure: boolean): void {
    const options = { varargs: true, useBigIntArguments: true, deterministic: isPure };
    this.#database.function(name, options, call);
  }

  /** Replaces the database in another file by this one, in one transaction. */
  async copyInto(path: string): Promise<void> {
    await backup(this.#database, path, { rate: -1 });
  }

  /** The file stays open until the statements of this connection have been garbage collected. */
  close(): void {
    // The driver would keep the authorizer, and with it the whole connection, in memory for ever.
    this.#database.setAuthorizer(null);
    this.#database.close();
  }
}

/**
 * The statements of iterators that are still in use. The driver would free a statement under its iterator, which crashes the
 * process.
 */
const statementsInUse = new WeakMap<object, StatementSyncInstance>();

/** A compiled statement. Integers in its rows are bigints. */
export class PreparedStatement {
  readonly #statement: StatementSyncInstance;

  constructor(statement: StatementSyncInstance) {
    statement.setReadBigInts(true);
    statement.setReturnArrays(true);
    this.#statement = statement;
  }

  /** Names of the columns; empty for a statement that returns no rows. */
  get columns(): readonly string[] {
    return this.#statement.columns().map(({ name }) => name);
  }

  get typedColumns(): readonly SqlColumn[] {
    return this.#statement.columns().map(({ name, type }) => ({ name, type }));
  }

  /** @returns the number of changed rows, and the last rowid that this connection has inserted. */
  run(values: readonly SqlValue[] = []): {
    readonly changes: number | bigint;
    readonly lastInsertRowid: number | bigint;
  } {
    parkIfExiting();
    return this.#statement.run(...complete(values));
  }

  /** The first row. */
  first(values: readonly SqlValue[] = []): readonly SqlValue[] | undefined {
    return this.#statement.get(...complete(values)) as readonly SqlValue[] | undefined;
  }

  all(values: readonly SqlValue[] = []): readonly (readonly SqlValue[])[] {
    return this.#statement.all(...complete(values)) as SqlValue[][];
  }

  /** Reads the rows one by one. A statement has one such iterator at a time. */
  rows(values: readonly SqlValue[] = []): IterableIterator<SqlValue[]> {
    parkIfExiting();
    const rows = this.#statement.iterate(...complete(values)) as IterableIterator<SqlValue[]>;
    statementsInUse.set(rows, this.#statement);
    return rows;
  }
}

/**
 * The driver treats an object in the first position as named parameters, and binds the values after it from the first parameter on.
 * The last parameter would keep its value from the previous call. Logs of older releases have such objects, where a caller passed a
 * Date.
 */
function complete(values: readonly SqlValue[]): readonly SqlValue[] {
  const [first] = values;
  const hasNames = typeof first === 'object' && first !== null && !(first instanceof Uint8Array);
  return hasNames ? [...values, null] : values;
}
