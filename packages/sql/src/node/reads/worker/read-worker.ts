/** A reader thread or process. A statement sees the data that was committed when it began, whatever is written meanwhile. */
import { statSync } from 'node:fs';
import { ClusterError } from '@cluster/core/thread/support';
import type {
  SqlValue,
  Statement as StatementWithValues,
  WatchPage,
  WatchRequest,
} from '@cluster/core/database/support';
import { mayBeLong, type SqlFailure, type SqlResult } from '../../../results.ts';
import {
  type Counters,
  packOutcome,
  readScript,
  type Script,
  scriptKind,
  type SqlStep,
  type Step,
} from '../../../script.ts';
import { checkCount, followsSchemaChange, parseStatements, type Statement } from '../../../statements.ts';
import { Connection, type Cursor, valueBytesMax } from '../../sqlite/connection.ts';
import { checkStructure } from '../../files/file-inspection.ts';
import { metaValue } from '../../sqlite/internal-schema.ts';
import type { ReaderCalls } from '../../threads/messages.ts';
import { describeOn } from '../../sqlite/describe.ts';
import { withoutInternalTables } from '../../sqlite/internal-tables.ts';
import { copiesIn, type Operation } from '../../sqlite/plans.ts';
import { RowMeter } from '../../sqlite/row-meter.ts';
import { bytesOf, plainValue } from '../../sqlite/rows.ts';
import {
  areProportionalInOrder,
  blockedRename,
  forbiddenKey,
} from '../../admission/worker/schema-simulation.ts';
import { readWatch } from '../../watch/worker/watch-reads.ts';
import type { WorkerPorts } from '../../worker-ports.ts';
import { systemWorkerPorts } from '../../threads/worker/system-worker-ports.ts';

const pageBytes = 256 * 1024;
/** A file of this size can still be scanned quickly. */
const largeBytes = 256 * 1024 * 1024;
/** Tables grow, and new statistics change the plan. */
const verdictTtlMs = 60_000;
const verdictsMax = 1024;
/** Rows that a query may visit although its plan does not bound them. Beyond them it starts again in a process, so they are wasted. */
const visitsMax = { alone: 10_000, inTransaction: 100_000 };
/** A query that has visited more goes to a process so many times, before it is tried again. */
const skipsAfterExcess = 32;
/** In a thread, the values of one row share so much memory. A query with a value above its share starts again in a process. */
const rowMemory = { bytes: 128 * 1024 * 1024, shareMin: 256 * 1024 };
/** A stream cannot start again, so one with more copies of values begins in a process. */
const streamCopiesMax = 64;

/** What the plan of a query shows, and how often the meter is not worth trying. */
interface Verdict {
  isShort?: boolean;
  isProportional?: boolean;
  copies?: number;
  skipsLeft: number;
}

/** Executes queries on one replica. */
export class Reader implements ReaderCalls {
  readonly #path: string;
  readonly #isOnlyForShort: boolean;
  readonly #connection: Connection;
  #cursor: Cursor | null = null;
  readonly #meter: RowMeter;
  /** By the query's SQL. */
  readonly #verdicts = new Map<string, Verdict>();
  #verdictsAsOf = { sinceMs: 0, schema: 0 };

  constructor(path: string, isOnlyForShort = false, ports: WorkerPorts = systemWorkerPorts) {
    this.#path = path;
    this.#isOnlyForShort = isOnlyForShort;
    this.#connection = new Connection(path, 'query', ports);
    this.#meter = new RowMeter(this.#connection);
  }

  read(query: StatementWithValues, resultBytesMax: number): SqlResult {
    if (scriptKind(query.sql) !== null) return this.#readScript(query.params, resultBytesMax);
    this.#connection.output = 'plain';
    this.#connection.counters = {};
    return this.#read(query, resultBytesMax);
  }

  /** As `read`, for a client with a connection; see `Output` of `connection.ts`. */
  readTyped(step: SqlStep, counters: Counters, resultBytesMax: number): SqlResult {
    this.#connection.output = 'typed';
    this.#connection.counters = counters;
    return this.#read(step, resultBytesMax);
  }

  /** All reads until {@link endSnapshot} see the same data. @returns its data version. */
  beginSnapshot(): number {
    this.#connection.run('BEGIN');
    // SQLite notices a changed schema only when it runs a statement, and would plan with the old one.
    return metaValue(this.#connection, 'version');
  }

  endSnapshot(): void {
    if (this.#connection.database.isTransaction) this.#connection.run('COMMIT');
  }

  open({ sql, params }: StatementWithValues): SqlResult {
    const queries = queriesOf(sql, params);
    if ('error' in queries) return queries;
    const [query, ...others] = queries;
    if (query === undefined || others.length > 0)
      return { ok: false, error: 'rows() accepts only one query' };
    if (!this.#mayRun(queries) || (this.#isOnlyForShort && this.#copiesOf(query) > streamCopiesMax))
      return mayBeLong;
    this.#connection.output = 'plain';
    this.#connection.counters = {};
    return this.#connection.asUser('query', () => {
      this.#cursor = this.#connection.iterate(query, params);
      return pageOf([]);
    });
  }

  next(): SqlResult {
    return this.#connection.asUser('describe', () => {
      const page: SqlValue[][] = [];
      for (let bytes = 0; bytes < pageBytes;) {
        const next = this.#cursor?.rows.next();
        if (next === undefined || next.done === true) break;
        page.push(next.value.map(plainValue));
        bytes += bytesOf(next.value);
      }
      return pageOf(page, page.length > 0 ? this.#cursor?.columns() : []);
    });
  }

  stop(): void {
    this.#cursor?.rows.return?.();
    this.#cursor = null;
  }

  describe(sql: string): SqlResult {
    return this.#inSnapshot(() => describeOn(this.#connection, sql));
  }

  classify(...texts: string[]): boolean | null {
    const statements = texts.flatMap((sql) => parseStatements(sql));
    return this.#inSnapshot(() =>
      followsSchemaChange(statements)
        ? areProportionalInOrder(this.#connection, statements)
        : this.#connection.isProportional(statements),
    );
  }

  blockedRename(steps: readonly Step[]): SqlFailure | null {
    return this.#inSnapshot(() => blockedRename(this.#connection, steps));
  }

  forbiddenKey(script: Script): SqlFailure | null {
    return this.#inSnapshot(() => forbiddenKey(this.#connection, script));
  }

  /** Whether the SQL is known to end: its work is proportional to the data, or it fails immediately. */
  isProportional(sql: string): boolean {
    return this.classify(sql) !== false;
  }

  /** As `readTyped`, inside a snapshot. `mayBeLong` unless its work is proportional to the data, or it visits few rows. */
  readBounded(step: SqlStep, counters: Counters, resultBytesMax: number): SqlResult {
    this.#checkSchema();
    const verdict = this.#verdictOf(step.sql);
    verdict.isProportional ??= this.isProportional(step.sql);
    this.#connection.output = 'typed';
    this.#connection.counters = counters;
    const queries = queriesOf(step.sql, step.params);
    if ('error' in queries) return queries;
    return this.#withinRowMemory(queries, () =>
      verdict.isProportional
        ? this.#read(step, resultBytesMax)
        : this.#readMetered(queries, step.params, resultBytesMax, visitsMax.inTransaction),
    );
  }

  watch(request: WatchRequest): WatchPage {
    return this.#inSnapshot(() => readWatch(this.#connection, request));
  }

  checkStructure(): void {
    checkStructure(this.#path);
  }

  /** Frees the page cache. */
  shrink(): void {
    this.#connection.run('PRAGMA shrink_memory');
  }

  close(): void {
    this.stop();
    this.#connection.close();
  }

  #read({ sql, params }: StatementWithValues, resultBytesMax: number): SqlResult {
    const queries = queriesOf(sql, params);
    if ('error' in queries) return queries;
    if (!this.#isOnlyForShort) return this.#execute(queries, params, resultBytesMax);
    const mayRun = this.#mayRun(queries);
    return this.#withinRowMemory(queries, () =>
      mayRun
        ? this.#execute(queries, params, resultBytesMax)
        : this.#tryMetered(queries, params, resultBytesMax),
    );
  }

  /** No meter can stop a query within a row, but SQLite can limit each of its values. */
  #withinRowMemory(queries: readonly Statement[], read: () => SqlResult): SqlResult {
    const copies = Math.max(1, ...queries.map((query) => this.#copiesOf(query)));
    const share = Math.max(rowMemory.shareMin, Math.floor(rowMemory.bytes / copies));
    if (share >= valueBytesMax) return read();
    const result = this.#connection.database.withValueLimit(share, read);
    return !result.ok && result.error.includes('too big') ? mayBeLong : result;
  }

  #copiesOf({ sql }: Statement): number {
    return (this.#verdictOf(sql).copies ??= copiesOf(this.#inSnapshot(() => this.#programOf(sql))));
  }

  /** Empty: it does not compile. Null: it is too long to read. */
  #programOf(sql: string): readonly Operation[] | null {
    try {
      return this.#connection.programOf(sql);
    } catch {
      return [];
    }
  }

  #execute(queries: readonly Statement[], params: readonly SqlValue[], resultBytesMax: number): SqlResult {
    const run = (): SqlResult[] =>
      queries.map((query) =>
        this.#connection.execute(query, params.slice(0, query.paramCount), resultBytesMax),
      );
    // EXPLAIN reads no data, so it would not notice a changed schema by itself.
    const results = queries.some(({ verb }) => verb === 'explain') ? this.#inSnapshot(run) : run();
    return results.find(({ ok }) => !ok) ?? (results.at(-1) as SqlResult);
  }

  #tryMetered(queries: readonly Statement[], params: readonly SqlValue[], resultBytesMax: number): SqlResult {
    const verdict = this.#verdictOf(queries[0]?.sql ?? '');
    if (verdict.skipsLeft-- > 0) return mayBeLong;
    const result = this.#inSnapshot(() => {
      this.#checkSchema();
      return this.#readMetered(queries, params, resultBytesMax, visitsMax.alone);
    });
    if (result === mayBeLong) verdict.skipsLeft = skipsAfterExcess;
    return result;
  }

  #readMetered(
    [query, ...others]: readonly Statement[],
    params: readonly SqlValue[],
    resultBytesMax: number,
    visits: number,
  ): SqlResult {
    if (query === undefined || others.length > 0) return mayBeLong;
    return this.#meter.execute(query, params, {
      resultBytesMax,
      visitsMax: visits,
      schema: this.#verdictsAsOf.schema,
    });
  }

  #readScript(params: readonly SqlValue[], resultBytesMax: number): SqlResult {
    const { steps, counters } = readScript(params);
    const results: SqlResult[] = [];
    let leftBytes = resultBytesMax;
    return this.#inSnapshot(() => {
      for (const step of steps) {
        const result = step.kind === 'sql' ? this.readTyped(step, counters, leftBytes) : notReadOnly;
        if (result === mayBeLong) return result;
        results.push(result);
        if (!result.ok) return packOutcome({ status: 'failed', results, counters });
        for (const row of result.rows) leftBytes -= bytesOf(row);
      }
      return packOutcome({ status: 'done', results, counters });
    });
  }

  #inSnapshot<T>(work: () => T): T {
    if (this.#connection.database.isTransaction) return work();
    try {
      this.beginSnapshot();
      return work();
    } finally {
      this.endSnapshot();
    }
  }

  #mayRun(queries: readonly Statement[]): boolean {
    if (!this.#isOnlyForShort) return true;
    this.#checkSchema();
    const isShort = (query: Statement): boolean => {
      const isLarge = statSync(this.#path).size > largeBytes;
      return this.#inSnapshot(() => {
        // Reading the bytecode costs far more than compiling it, so one reading serves both verdicts.
        const program = this.#programOf(query.sql);
        this.#verdictOf(query.sql).copies ??= copiesOf(program);
        return program !== null && this.#connection.isShort(query, program, isLarge);
      });
    };
    return queries.every((query) => (this.#verdictOf(query.sql).isShort ??= isShort(query)));
  }

  #verdictOf(sql: string): Verdict {
    return this.#verdicts.getOrInsertComputed(sql, () => ({ skipsLeft: 0 }));
  }

  /** Forgets the verdicts if they may be outdated. */
  #checkSchema(): void {
    const nowMs = this.#connection.ports.clock.nowMs();
    const [{ schema_version: schema = 0 } = {}] = this.#connection.all<{ schema_version?: number }>(
      'PRAGMA schema_version',
    );
    const isOld = nowMs > this.#verdictsAsOf.sinceMs + verdictTtlMs || schema !== this.#verdictsAsOf.schema;
    if (!isOld && this.#verdicts.size < verdictsMax) return;
    this.#verdicts.clear();
    this.#verdictsAsOf = { sinceMs: nowMs, schema };
  }
}

const copiesOf = (program: readonly Operation[] | null): number =>
  program === null ? Infinity : copiesIn(program);

const notReadOnly = { ok: false, error: 'the statement is not read-only' } as const;

const pageOf = (rows: readonly SqlValue[][], columns: readonly string[] = []): SqlResult => ({
  ok: true,
  columns,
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
    return notReadOnly;
  } catch (error) {
    if (!ClusterError.is(error)) throw error;
    return { ok: false, error: error.message.replace(/\.$/, '') };
  }
}
