/**
 * Stops a query that visits too many rows or takes too much memory, although the SQLite binding cannot interrupt a statement.
 *
 * Whether a join or an aggregate is cheap depends on the data, and only running it shows that. So each of its tables is shadowed by a
 * common table expression that calls a function for each visited row, and that function throws at the limit. The query runs in this form
 * only if its bytecode shows that no loop escapes the function: see `bounded-programs.ts`. Window queries and FTS5 fail that check.
 * Table-valued functions and recursion get the meter from `metered-loops.ts`, but never on the main thread: a single step can parse a large
 * JSON document.
 *
 * The Raft log gets a write as its client sent it. So a write runs under the meter only as a trial, which takes the place of a dry run.
 */
import type { SqlValue } from '@cluster/core/database/support';
import { sqlTokens } from '@cluster/core/thread/support';
import { mayBeLong, type SqlColumn, type SqlResult } from '../../results.ts';
import type { Statement } from '../../statements.ts';
import { isBoundedProgram, isLimitedLoop, type ProgramLimits, rowMeter } from './bounded-programs.ts';
import type { Connection } from './connection.ts';
import { withCommonTables } from './internal-tables.ts';
import { withMeteredLoops } from './metered-loops.ts';
import { haveSameAccess, isProportionalApartFrom, largeValue, makesLargeValues } from './plans.ts';
import { quotedName, rowIdOf } from './row-ids.ts';
import { StatementCache } from './statement-cache.ts';
import { commonTableOf } from './view-inlining.ts';

const threadLimits: ProgramLimits = { operationsMax: 20_000, iterationsMax: 20_000, allowsAnyFunction: true };
/** For a query whose rows are expensive, such as large strings. */
const threadTimeMaxMs = 1000;
/** A statement stops once the process has grown by this much. If another thread has caused that, it is only repeated in a child process. */
const memory = { growthBytesMax: 32 * 1024 * 1024, pollMs: 2 };
const knownMax = 512;
const textLengthMax = 256 * 1024;
const keptTextLength = 16 * 1024;
/** The shadows have no rowids, and would ignore `NOT INDEXED`. */
const needsRealTable = /rowid|\b(?:oid|indexed)\b/i;

interface Metered {
  readonly sql: string;
  /** Those of the original query. */
  readonly columns: readonly SqlColumn[];
}

/** The meter of one connection. */
export class RowMeter {
  readonly #connection: Connection;
  #visitsLeft = 0;
  #dueMs = Infinity;
  /** When the memory is measured next, and the first result. */
  #memory = { dueMs: Infinity, firstBytes: 0 };
  /** By their SQL, under one schema. Null: the query cannot be metered. */
  readonly #known: StatementCache<Metered | null>;
  #knownSchema = NaN;

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#known = new StatementCache(connection.ports, knownMax);
    const visit = (): number => {
      if (this.#dueMs !== Infinity && this.#isOverLimit()) this.#visitsLeft = 0;
      if (--this.#visitsLeft < 0) throw new Error('the query visits too many rows');
      return 1;
    };
    connection.database.define(rowMeter, visit, false);
  }

  /** Whether the last query was stopped. */
  get hasStopped(): boolean {
    return this.#visitsLeft < 0;
  }

  /** Sets the limits of the next query. */
  start(visitsMax: number, timeMaxMs = Infinity): void {
    this.#visitsLeft = visitsMax;
    this.#dueMs = timeMaxMs === Infinity ? Infinity : this.#connection.ports.clock.nowMs() + timeMaxMs;
    this.#memory = { dueMs: this.#dueMs - timeMaxMs + memory.pollMs, firstBytes: 0 };
  }

  #isOverLimit(): boolean {
    const { ports } = this.#connection;
    const nowMs = ports.clock.nowMs();
    if (nowMs > this.#dueMs) return true;
    if (nowMs < this.#memory.dueMs) return false;
    const bytes = ports.usedMemoryBytes?.() ?? 0;
    this.#memory = { dueMs: nowMs + memory.pollMs, firstBytes: this.#memory.firstBytes || bytes };
    return bytes - this.#memory.firstBytes > memory.growthBytesMax;
  }

  /**
   * Runs a statement in a worker thread, inside an open SQLite transaction. The caller has to undo a write.
   * @param schema a number that changes with the schema.
   * @returns `mayBeLong` if it cannot be metered, or was stopped.
   */
  execute(
    query: Statement,
    values: readonly SqlValue[],
    { resultBytesMax, visitsMax, schema }: Record<'resultBytesMax' | 'visitsMax' | 'schema', number>,
  ): SqlResult {
    this.start(visitsMax, threadTimeMaxMs);
    const metered = this.#find(query, schema);
    if (metered === null) return mayBeLong;
    // A real write may not call the meter.
    const purpose = query.readOnly ? 'query' : 'describe';
    const result = this.#connection.execute({ ...query, sql: metered.sql }, values, resultBytesMax, purpose);
    if (!result.ok) return this.hasStopped ? mayBeLong : result;
    if (result.columns.length === 0) return result;
    const { columns } = metered;
    return {
      ...result,
      columns: columns.map(({ name }) => name),
      ...(result.types && { types: columns.map(({ type }) => type) }),
    };
  }

  /**
   * The query with the meter in each loop; null if that is impossible.
   * @param sources the tables and views that it reads.
   */
  rewrite(
    sql: string,
    sources: ReadonlySet<string>,
    until: 'row' | 'end',
    limits: ProgramLimits,
  ): string | null {
    try {
      const shadows = this.#shadowsOf(sources);
      const shadowed = shadows.length === 0 ? sql : withCommonTables(unqualified(sql), shadows);
      const metered = limits.allowsVirtualTables === true ? withMeteredLoops(shadowed) : shadowed;
      const program = this.#connection.programOf(metered, limits.operationsMax);
      return program !== null && isBoundedProgram(program, until, limits) ? metered : null;
    } catch {
      // For example, the query has a common table expression with the name of a table.
      return null;
    }
  }

  #find({ sql, readOnly }: Statement, schema: number): Metered | null {
    if (sql.length > textLengthMax) return null;
    if (this.#knownSchema !== schema) this.#known.clear();
    this.#knownSchema = schema;
    let metered = this.#known.get(sql);
    if (metered === undefined) {
      metered = this.#makesLargeValues(sql) ? null : readOnly ? this.#compile(sql) : this.#compileWrite(sql);
      if (sql.length <= keptTextLength) this.#known.set(sql, metered);
    }
    return metered;
  }

  #makesLargeValues(sql: string): boolean {
    try {
      if (!largeValue.test(sql)) return false;
      const program = this.#connection.programOf(sql);
      return program === null || makesLargeValues(sql, program);
    } catch {
      return true;
    }
  }

  #compile(original: string): Metered | null {
    try {
      const { statement, sources } = this.#connection.prepareQuery(original);
      const allowsVirtualTables = ![...sources].some((source) => this.#hasLongSteps(source));
      const sql = this.rewrite(original, sources, 'end', { ...threadLimits, allowsVirtualTables });
      return sql === null ? null : { sql, columns: statement.typedColumns };
    } catch {
      return null;
    }
  }

  /** An integrity check or a full-text search can read any amount of data for one row. */
  #hasLongSteps(source: string): boolean {
    const virtual = "SELECT 1 FROM temp.pragma_table_list WHERE name = ? COLLATE NOCASE AND type = 'virtual'";
    return /^pragma_\w+_check$/i.test(source) || this.#connection.all(virtual, source).length > 0;
  }

  #compileWrite(original: string): Metered | null {
    const connection = this.#connection;
    try {
      const shadows = this.#shadowsOf(connection.prepareQuery(original, 'write').sources);
      const text = withMeteredLoops(unqualified(original));
      const sql = /^with\b/i.test(text)
        ? withCommonTables(text, shadows)
        : `WITH ${shadows.join(', ')} ${text}`;
      const program = connection.programOf(sql);
      // The table that it changes cannot be shadowed.
      if (program === null || !isProportionalApartFrom(program, isLimitedLoop)) return null;
      const unmetered = connection.programOf(original);
      return unmetered !== null && haveSameAccess(program, unmetered) ? { sql, columns: [] } : null;
    } catch {
      return null;
    }
  }

  #shadowsOf(sources: ReadonlySet<string>): readonly string[] {
    // SQLite ignores the case of ASCII letters only.
    const names = Array.from(sources, (name) => name.replace(/[A-Z]/g, (letter) => letter.toLowerCase()));
    return [...new Set(names)].flatMap((name) => this.#shadowOf(name));
  }

  /** None for a name that is not a table or view of the database. @throws Error if a shadow could change the result. */
  #shadowOf(source: string): readonly string[] {
    const connection = this.#connection;
    const found = connection.all<{ schema: string; type: string }>(
      'SELECT schema, type FROM temp.pragma_table_list WHERE name = ? COLLATE NOCASE',
      source,
    );
    if (found.some(({ schema }) => schema !== 'main')) throw new Error('it reads a temporary table');
    const [row] = connection.all<{ name: string; sql: string }>(
      "SELECT name, sql FROM main.sqlite_schema WHERE type IN ('table', 'view') AND name = ? COLLATE NOCASE",
      source,
    );
    if (row === undefined) return [];
    const name = quotedName(row.name);
    if (found[0]?.type === 'view') return [unqualified(commonTableOf(row.name, row.sql))];
    // The argument ties the call to the table's loop. Every index has the key, so the meter comes before any filter.
    const key = rowIdOf(connection, row.name) ?? this.#firstKeyColumn(row.name);
    return [`${name} AS NOT MATERIALIZED (SELECT * FROM main.${name} WHERE ${rowMeter}(${key}))`];
  }

  #firstKeyColumn(table: string): string {
    const [column] = this.#connection.all<{ name: string }>(
      "SELECT name FROM temp.pragma_table_info(?, 'main') WHERE pk = 1",
      table,
    );
    if (column === undefined) throw new Error('the table has no key');
    return quotedName(column.name);
  }
}

const tokensOf = (sql: string): readonly { start: number; end: number; word: string }[] =>
  Array.from(sqlTokens(sql), ({ start, end }) => ({ start, end, word: sql.slice(start, end).toLowerCase() }));

/**
 * Removes `main.`, which Prisma writes before every table, and which would bypass the shadows.
 * @throws Error if the query needs the real tables.
 */
function unqualified(sql: string): string {
  if (needsRealTable.test(sql)) throw new Error('it needs the real tables');
  if (!/main/i.test(sql)) return sql;
  const tokens = tokensOf(sql);
  const places = tokens.flatMap(({ word }, at) => (/^["'`[]?main["'`\]]?$/.test(word) ? [at] : []));
  // `main` may also be an alias, and a common table expression could capture the name.
  if (places.some((at) => tokens[at + 1]?.word !== '.') || tokens.some(({ word }) => word === 'with'))
    return sql;
  let [text, copied] = ['', 0];
  for (const at of places) {
    text += `${sql.slice(copied, tokens[at]?.start)} `;
    copied = tokens[at + 1]?.end ?? sql.length;
  }
  return text + sql.slice(copied);
}
