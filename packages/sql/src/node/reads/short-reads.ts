/**
 * Runs point reads and small joins on the main thread. A round trip to a worker thread would take ten times as long.
 *
 * The SQLite binding cannot interrupt a statement, so its bytecode is checked first: see `row-meter.ts`. A query that turns out to be
 * longer, or to need a lock, goes to a worker thread. The cost of a row depends on its values, so their size is limited, and so is the time
 * of a query.
 *
 * All reads of one event loop turn share a snapshot, which halves their cost. It ends before the event loop continues, and when a write is
 * applied. So a read always sees the writes that this process knows of.
 */
import type { Clock } from '@cluster/core';
import { FairQueue, ticketOf } from '@cluster/core/support';
import type { Statement, StatementResult } from '@cluster/core/database/support';
import type { SqlColumn, SqlSuccess } from '../../results.ts';
import { parseStatements } from '../../statements.ts';
import { isBoundedProgram, isFunction, type ProgramLimits } from '../sqlite/bounded-programs.ts';
import { bound, Connection } from '../sqlite/connection.ts';
import type { PreparedStatement } from '../sqlite/driver.ts';
import { metaValue } from '../sqlite/internal-schema.ts';
import { withoutInternalTables } from '../sqlite/internal-tables.ts';
import { RowMeter } from '../sqlite/row-meter.ts';
import { RowCollector } from '../sqlite/rows.ts';
import { StatementCache } from '../sqlite/statement-cache.ts';
import type { SqlPorts } from '../ports.ts';

/** Results that always arrive immediately would starve timers and sockets. */
const turnMs = 1;
const rowsMax = 100;
/** Rows that a join or an aggregate may visit. */
const visitsMax = 500;
const limits: ProgramLimits = { operationsMax: 500, iterationsMax: 1000, allowsAnyFunction: false };
/** Function calls that a query without the meter may make for one result row. Each may have to parse a value of the maximum size. */
const callsMax = 64;
/** It is checked for each visited or returned row. */
const timeMaxMs = 5;
/** A query that has exceeded a limit goes to a thread so many times, before it is tried again. */
const skipsAfterExcess = 32;
/** To parse a larger value takes longer than the round trip to a worker thread. */
const valueBytesMax = 64 * 1024;
const textLengthMax = 16 * 1024;
const knownMax = 1024;
const waitingMax = 256;
/**
 * After a slower event loop turn that has read from the disk, worker threads take the reads for a while. So the main thread waits
 * for the disk at most a tenth of the time.
 */
const slowMs = 5;
/** The page cache of a connection, which is SQLite's default, and those of all shards of a node together. */
const cacheKib = { each: 2000, shards: 32_000 };

/** Null: the query has to run elsewhere. */
export type ShortResult = (StatementResult & Pick<SqlSuccess, 'types'>) | null;

interface ShortQuery {
  readonly statement: PreparedStatement;
  /** They cannot change while the schema does not. */
  readonly columns: readonly SqlColumn[];
  /** Whether it has so few rows that they can all be read in one call. */
  readonly isWhole: boolean;
  skipsLeft: number;
}

export class ShortReads {
  readonly #ports: SqlPorts;
  readonly #connection: Connection;
  readonly #meter: RowMeter;
  readonly #version: PreparedStatement;
  /** Classified SQL strings; null: one that may take longer. */
  readonly #known: StatementCache<ShortQuery | null>;
  #knownVersion: unknown = null;
  /** When the open snapshot began; null: there is none. */
  #beganMs: number | null = null;
  #pausedUntilMs = 0;
  /** As of the last slow event loop turn: on a busy machine, a turn can be slow without disk reads. */
  #diskReads: number;
  /** The reads deferred in this turn. Their callers attach a ticket to the result only after `read` has returned it. */
  readonly #deferred: { readonly result: Promise<ShortResult>; readonly serve: () => void }[] = [];
  readonly #waiting = new FairQueue<() => void>();

  /**
   * @param shardCount how many shards divide the node's page cache; 0 for the main database.
   * @param node the same for all databases that share a budget for compiled statements.
   */
  constructor(path: string, ports: SqlPorts, shardCount = 0, node: object = ports) {
    this.#known = new StatementCache(node, knownMax, (short) => short?.statement.close());
    this.#ports = ports;
    this.#diskReads = ports.diskReads();
    this.#connection = new Connection(path, 'query', ports, valueBytesMax);
    // Never waits for a lock.
    this.#connection.database.exec('PRAGMA busy_timeout = 0');
    if (shardCount * cacheKib.each > cacheKib.shards)
      this.#connection.database.exec(`PRAGMA cache_size = -${Math.floor(cacheKib.shards / shardCount)}`);
    this.#version = this.#connection.database.prepare('PRAGMA schema_version');
    this.#meter = new RowMeter(this.#connection);
  }

  read(query: Statement, resultBytesMax: number, isTyped = false): ShortResult | Promise<ShortResult> {
    const nowMs = this.#ports.clock.nowMs();
    if (this.#isTurnOver(nowMs)) return this.#inNextTurn(query, resultBytesMax, isTyped);
    return this.#readNow(query, resultBytesMax, isTyped, nowMs);
  }

  #isTurnOver(nowMs: number): boolean {
    return this.#beganMs !== null && nowMs > this.#beganMs + turnMs;
  }

  #readNow(query: Statement, resultBytesMax: number, isTyped: boolean, nowMs: number): ShortResult {
    return this.#ifShort(query.sql, nowMs, (short) => {
      if (short.skipsLeft-- > 0) return null;
      // Compiling a new query does not count.
      const dueMs = this.#ports.clock.nowMs() + timeMaxMs;
      this.#meter.start(visitsMax, timeMaxMs);
      try {
        return run(short, query, { resultBytesMax, isTyped, dueMs }, this.#ports.clock);
      } finally {
        if (this.#meter.hasStopped || this.#ports.clock.nowMs() > dueMs) short.skipsLeft = skipsAfterExcess;
      }
    });
  }

  /** Null: a worker thread has to determine them. */
  columnsOf(sql: string): readonly SqlColumn[] | null {
    return this.#ifShort(sql, this.#ports.clock.nowMs(), ({ columns }) =>
      columns.map((column) => ({ ...column })),
    );
  }

  /** The last entry in the file, which every later read sees, and the size of its pages in use. Null while the file is locked. */
  position(): { readonly appliedIndex: number; readonly usedBytes: number } | null {
    try {
      this.endSnapshot();
      const pragma = (name: string): number =>
        this.#connection.all<Record<string, number>>(`PRAGMA ${name}`)[0]?.[name] ?? 0;
      const usedBytes = (pragma('page_count') - pragma('freelist_count')) * pragma('page_size');
      return { appliedIndex: metaValue(this.#connection, 'applied'), usedBytes };
    } catch {
      return null;
    }
  }

  close(): void {
    this.#pausedUntilMs = Infinity;
    this.endSnapshot();
    this.#serveWaiting();
    this.#known.clear();
    this.#connection.close();
  }

  #ifShort<T>(sql: string, nowMs: number, use: (short: ShortQuery) => T): T | null {
    if (sql.length > textLengthMax || nowMs < this.#pausedUntilMs) return null;
    try {
      if (this.#beganMs === null) this.#begin(nowMs);
      const short = this.#known.find(sql, () => this.#classify(sql));
      return short && use(short);
    } catch {
      // A worker thread then reports the same error, or succeeds.
      return null;
    }
  }

  #begin(nowMs: number): void {
    this.#connection.run('BEGIN');
    this.#beganMs = nowMs;
    // Runs at the end of this event loop turn.
    this.#ports.afterCallback(this.endSnapshot);
    const [version] = this.#version.first() ?? [];
    if (version === this.#knownVersion) return;
    this.#known.clear();
    // SQLite reads the changed schema only when it runs a statement, and would compile others for the old one.
    this.#connection.all('SELECT 1 FROM sqlite_schema LIMIT 1');
    this.#knownVersion = version;
  }

  /** The next read sees what has been written meanwhile. */
  readonly endSnapshot = (): void => {
    if (this.#beganMs === null) return;
    // After SQLITE_CORRUPT, COMMIT would fail too, and nothing catches an error here.
    if (this.#connection.database.isTransaction) this.#connection.run('ROLLBACK');
    const nowMs = this.#ports.clock.nowMs();
    const tookMs = nowMs - this.#beganMs;
    this.#beganMs = null;
    if (tookMs < slowMs) return;
    const reads = this.#ports.diskReads();
    if (reads > this.#diskReads) this.#pausedUntilMs = nowMs + 10 * tookMs;
    this.#diskReads = reads;
  };

  #classify(text: string): ShortQuery | null {
    if (!compilesAtOnce(text)) return null;
    const [query, ...others] = parseStatements(text);
    if (query === undefined || others.length > 0 || !query.readOnly || query.verb === 'explain') return null;
    const sql = withoutInternalTables(query.sql);
    const { statement, sources } = this.#connection.prepareQuery(sql);
    const columns = statement.typedColumns;
    const program = this.#connection.programOf(sql, limits.operationsMax);
    if (program === null) {
      statement.close();
      return null;
    }
    const iterationsMax = Math.min(limits.iterationsMax, callsMax / program.filter(isFunction).length);
    const isWhole = isBoundedProgram(program, 'end', { ...limits, iterationsMax });
    if (isWhole || isBoundedProgram(program, 'row', { ...limits, iterationsMax }))
      return { statement, columns, isWhole, skipsLeft: 0 };
    statement.close();
    const metered = this.#meter.rewrite(sql, sources, 'row', limits);
    if (metered === null) return null;
    return { statement: this.#connection.prepareQuery(metered).statement, columns, isWhole, skipsLeft: 0 };
  }

  #inNextTurn(query: Statement, resultBytesMax: number, isTyped: boolean): Promise<ShortResult> | null {
    const queued = this.#deferred.length + this.#waiting.size;
    if (queued >= waitingMax) return null;
    if (queued === 0) this.#ports.afterTurn(this.#serveWaiting);
    let serve = (): void => undefined;
    const result = new Promise<ShortResult>((resolve) => {
      serve = () => resolve(this.#readNow(query, resultBytesMax, isTyped, this.#ports.clock.nowMs()));
    });
    this.#deferred.push({ result, serve });
    return result;
  }

  readonly #serveWaiting = (): void => {
    for (const { result, serve } of this.#deferred.splice(0)) {
      const ticket = ticketOf(result);
      this.#waiting.push(ticket?.caller ?? '', serve, ticket?.priority);
    }
    while (this.#waiting.size > 0) {
      if (this.#isTurnOver(this.#ports.clock.nowMs())) return this.#ports.afterTurn(this.#serveWaiting);
      this.#waiting.shift()?.();
    }
  };
}

function run(
  { statement, columns, isWhole }: ShortQuery,
  { params }: Statement,
  { resultBytesMax, isTyped, dueMs }: { resultBytesMax: number; isTyped: boolean; dueMs: number },
  clock: Clock,
): ShortResult {
  const values = params.map(bound);
  const collector = new RowCollector(resultBytesMax, isTyped);
  const rows = isWhole ? statement.all(values) : statement.rows(values);
  for (const row of rows) {
    const isLate = !isWhole && clock.nowMs() > dueMs;
    if (isLate || collector.rows.length === rowsMax || !collector.add(row)) return null;
  }
  return {
    columns: columns.map(({ name }) => name),
    rows: collector.rows,
    rowsAffected: 0,
    lastInsertRowid: null,
    ...(isTyped && { types: columns.map(({ type }) => type) }),
  };
}

/** Whether a query compiles quickly. SQLite expands a subquery at each reference, which is exponential in the depth of their nesting. */
function compilesAtOnce(sql: string): boolean {
  const selects = sql.match(/\bselect\b/gi)?.length ?? 0;
  return selects < 2 || (sql.length / (4 * selects)) ** selects <= 1e6;
}
