/** A reading thread or process. A statement sees the data that was committed when it began, whatever is written meanwhile. */
import { statSync } from 'node:fs';
import { ClusterError } from '@cluster/core/thread';
import type { SqlValue, Statement as StatementWithValues } from '@cluster/transactions';
import type { SqlColumn, SqlResult } from '../results.ts';
import { checkCount, parseStatements, type Statement } from '../statements.ts';
import { Connection } from './connection.ts';
import { DatabaseFile } from './driver.ts';
import type { ReaderCalls } from './messages.ts';
import { withoutInternalTables } from './internal-tables.ts';
import { bytesOf, plainValue } from './rows.ts';

const pageBytes = 256 * 1024;
/** To read a file of this size once takes a moment. */
const largeBytes = 256 * 1024 * 1024;
/** Tables grow, and an index that was removed changes the plan. */
const judgedAgainMs = 60_000;
const judgedMax = 1024;

/** Executes queries on one copy of the database. */
export class Reader implements ReaderCalls {
  readonly #path: string;
  readonly #isOnlyForShort: boolean;
  readonly #connection: Connection;
  #rows: Iterator<SqlValue[]> | null = null;
  /** Whether queries end soon, by their text. */
  readonly #isShort = new Map<string, boolean>();
  #judgedSinceMs = 0;

  constructor(path: string, isOnlyForShort = false) {
    this.#path = path;
    this.#isOnlyForShort = isOnlyForShort;
    this.#connection = new Connection(path, 'query');
  }

  read({ sql, params }: StatementWithValues, resultBytesMax: number): SqlResult {
    const queries = queriesOf(sql, params);
    if ('error' in queries) return queries;
    if (!this.#mayRun(queries)) return mayBeLong;
    const results = queries.map((query) =>
      this.#connection.execute(query, params.slice(0, query.paramCount), resultBytesMax),
    );
    return results.find(({ ok }) => !ok) ?? (results.at(-1) as SqlResult);
  }

  open({ sql, params }: StatementWithValues): SqlResult {
    const queries = queriesOf(sql, params);
    if ('error' in queries) return queries;
    const [query, ...others] = queries;
    if (query === undefined || others.length > 0)
      return { ok: false, error: 'rows are read of one query at a time' };
    if (!this.#mayRun(queries)) return mayBeLong;
    return this.#connection.asUser('query', () => {
      this.#rows = this.#connection.iterate(query.sql, params);
      return pageOf([]);
    });
  }

  next(): SqlResult {
    return this.#connection.asUser('query', () => {
      const page: SqlValue[][] = [];
      for (let bytes = 0; bytes < pageBytes;) {
        const next = this.#rows?.next();
        if (next === undefined || next.done === true) break;
        page.push(next.value.map(plainValue));
        bytes += bytesOf(next.value);
      }
      return pageOf(page);
    });
  }

  stop(): void {
    this.#rows?.return?.();
    this.#rows = null;
  }

  columnsOf(sql: string): readonly SqlColumn[] {
    try {
      const last = parseStatements(sql).at(-1);
      return last === undefined
        ? []
        : this.#connection.database.prepare(withoutInternalTables(last.sql)).typedColumns;
    } catch {
      // It needs a table that does not exist here.
      return [];
    }
  }

  isProportional(sql: string): boolean {
    return this.#connection.judge(parseStatements(sql));
  }

  copy(path: string): { readonly appliedIndex: number } {
    const source = new DatabaseFile(this.#path);
    try {
      source.prepare('VACUUM INTO ?').run([path]);
    } finally {
      source.close();
    }
    const copy = new DatabaseFile(path, { readOnly: true });
    try {
      const row = copy.prepare("SELECT value FROM _cluster_meta WHERE key = 'applied'").first();
      return { appliedIndex: Number(row?.[0] ?? 0) };
    } finally {
      copy.close();
    }
  }

  close(): void {
    this.stop();
    this.#connection.close();
  }

  #mayRun(queries: readonly Statement[]): boolean {
    if (!this.#isOnlyForShort) return true;
    const nowMs = performance.now();
    if (this.#isShort.size >= judgedMax || nowMs > this.#judgedSinceMs + judgedAgainMs) {
      this.#isShort.clear();
      this.#judgedSinceMs = nowMs;
    }
    return queries.every((query) => {
      let isShort = this.#isShort.get(query.sql);
      if (isShort === undefined) {
        const isLarge = statSync(this.#path).size > largeBytes;
        isShort = this.#connection.isShort(query, isLarge);
        this.#isShort.set(query.sql, isShort);
      }
      return isShort;
    });
  }
}

const mayBeLong: SqlResult = { ok: false, error: 'it may take long', mayBeLong: true };

const pageOf = (rows: readonly SqlValue[][]): SqlResult => ({
  ok: true,
  columns: [],
  rows,
  rowsAffected: 0,
  lastInsertRowid: null,
});

function queriesOf(
  sql: string,
  params: readonly SqlValue[],
): readonly Statement[] | (SqlResult & { ok: false }) {
  try {
    const statements = parseStatements(sql);
    checkCount(statements, params);
    if (statements.every(({ readOnly }) => readOnly))
      return statements.map((one) => ({ ...one, sql: withoutInternalTables(one.sql) }));
    return { ok: false, error: 'it changes data, and is no query' };
  } catch (error) {
    if (!ClusterError.is(error)) throw error;
    return { ok: false, error: error.message.replace(/\.$/, '') };
  }
}
