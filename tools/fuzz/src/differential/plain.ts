/** The reference: a connection to a plain SQLite file, through the same binding. */
import type { SqlValue, Statement } from '@cluster/manager';
import { DatabaseFile, resultCodeOf } from '@cluster/sql/internal';

export interface Failure {
  readonly error: string;
  /** The binding has no code for an error that occurs while rows are read. */
  readonly rawCode: number | undefined;
}

export interface Success {
  readonly columns: readonly { readonly name: string; readonly type: string | null }[];
  readonly rows: readonly (readonly SqlValue[])[];
  readonly changes: number;
  /** Null: the statement has not changed `last_insert_rowid()`. */
  readonly rowId: bigint | null;
}

export type Result = Failure | Success;

export const isDml = (sql: string): boolean =>
  /^(?:\/\*.*?\*\/ |--.*\n)?(?:INSERT|REPLACE|UPDATE|DELETE|WITH x)/.test(sql);

export class Plain {
  readonly #file: DatabaseFile;
  readonly #schema: ReturnType<DatabaseFile['prepare']>;
  readonly #counters: ReturnType<DatabaseFile['prepare']>;

  constructor(path: string) {
    this.#file = new DatabaseFile(path);
    this.#file.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF');
    this.#schema = this.#file.prepare('SELECT count(*) FROM sqlite_schema');
    this.#counters = this.#file.prepare('SELECT changes(), last_insert_rowid()');
  }

  get isTransaction(): boolean {
    return this.#file.isTransaction;
  }

  get checksForeignKeys(): boolean {
    return this.#file.prepare('PRAGMA foreign_keys').all()[0]?.[0] === 1n;
  }

  /** Loads the current schema. In a transaction, this begins the snapshot. */
  read(): void {
    this.#schema.all();
  }

  /** Loads the statistics of an `ANALYZE` on another connection, which may change the order of rows. */
  reloadStatistics(): void {
    this.#file.exec('PRAGMA writable_schema = RESET');
  }

  exec(sql: string): void {
    this.#file.exec(sql);
  }

  rollback(): void {
    if (this.isTransaction) this.#file.exec('ROLLBACK');
  }

  compiles(sql: string): boolean {
    try {
      this.#file.prepare(`EXPLAIN ${sql}`);
      return true;
    } catch {
      return false;
    }
  }

  run({ sql, params }: Statement): Result {
    try {
      // The binding binds an integral number as INTEGER, and a tiny positive one as 0.
      const text = sql.replaceAll(/\?(\d+)/g, (found, at: string) =>
        typeof params[Number(at) - 1] === 'number' ? `(${found}*-1.0)` : found,
      );
      const before = this.#counters.all()[0]?.[1];
      const statement = this.#file.prepare(text);
      const bound = params.map((value) => (typeof value === 'number' ? -value : value));
      const rows = statement.columns.length === 0 ? (statement.run(bound), []) : statement.all(bound);
      const columns = statement.typedColumns.map(({ name, type }) => ({
        name: name.replaceAll(/\((\?\d+)\*-1\.0\)/g, '$1'),
        type,
      }));
      if (!isDml(sql)) return { columns, rows, changes: 0, rowId: null };
      const [changes, rowId] = this.#counters.all()[0] as readonly [bigint, bigint];
      return { columns, rows, changes: Number(changes), rowId: rowId === before ? null : rowId };
    } catch (error) {
      return { error: (error as Error).message, rawCode: resultCodeOf(error) };
    }
  }

  runWithLegacyRename(statement: Statement): Result {
    const before = this.#file.prepare('PRAGMA legacy_alter_table').all()[0]?.[0];
    this.#file.exec('PRAGMA legacy_alter_table = ON');
    const result = this.run(statement);
    if (before !== 1n) this.#file.exec('PRAGMA legacy_alter_table = OFF');
    return result;
  }

  close(): void {
    // The binding closes the file only when its statements are collected.
    this.rollback();
    this.#file.close();
  }
}

/** The user's schema, rows, rowids, sequences and header fields in a database file. */
export function contentsOf(file: DatabaseFile): readonly unknown[] {
  const all = (sql: string): Success['rows'] => file.prepare(sql).all();
  // The statistics decide in which order a table without rowids is read.
  file.exec('PRAGMA writable_schema = RESET');
  const schema = all(
    `SELECT type, name, sql FROM sqlite_schema
     WHERE tbl_name NOT GLOB '_cluster_*' AND name NOT GLOB 'sqlite_stat*' ORDER BY name`,
  );
  const tables = schema
    // How FTS5 divides its index into segments depends on when it flushes.
    .filter(([type, name]) => type === 'table' && !/^words_(?:data|idx)$/.test(String(name)))
    .map(([, name, sql]) =>
      all(`SELECT ${/WITHOUT ROWID/.test(String(sql)) ? '' : 'rowid, '}* FROM "${String(name)}" NOT INDEXED`),
    );
  return [schema, tables, all('PRAGMA user_version'), all('PRAGMA application_id')];
}
