/** A connection to the database file. Every statement of a user is compiled under the authorizer; our own statements are not restricted. */
import { describeError } from '@cluster/core/thread/support';
import type { SqlValue } from '@cluster/core/database/support';
import { baselineVersion, newestCommandVersion, predates, supports } from '../../command-version.ts';
import { mayNeedSort, withSortedGroups } from '../../group-order.ts';
import { noRows, type SqlColumn, type SqlFailure, type SqlResult } from '../../results.ts';
import type { Counters } from '../../script.ts';
import { type Settings, usualSettings } from '../../settings.ts';
import type { Statement } from '../../statements.ts';
import {
  type Access,
  changesPlans,
  denialOf,
  isCapture,
  isWrite,
  type Purpose,
  replicaSpecific,
  statistics,
  watchTriggerPrefix,
} from './authorizer.ts';
import { programLengthMax, readControlFlow, readProgram } from './bytecode.ts';
import { storedMayNeedSort, withSortedViews } from './view-inlining.ts';
import { cutAtNul } from './conversions.ts';
import { wholeTables } from './cut-text.ts';
import { DepthGuard } from './depth/depth-guard.ts';
import { DepthError } from './depth/limits.ts';
import { schemaReaderOf } from './depth/stored-schema.ts';
import {
  codes,
  type DatabaseFile,
  generalError,
  isSqliteError,
  type PreparedStatement,
  resultCodeOf,
} from './driver.ts';
import { isFull, isNodeFailure } from './node-failures.ts';
import {
  insertsAtOnce,
  isProportional,
  isShort,
  mayNeedMuchMemory,
  type Operation,
  type PlanStep,
  withFewRows,
} from './plans.ts';
import { largestRowId, quotedName, rowIdOf } from './row-ids.ts';
import { plainValue, RowCollector } from './rows.ts';
import { StatementCache } from './statement-cache.ts';
import type { WorkerPorts } from '../worker-ports.ts';

const preparedMax = 256;
/** Longer statements are rarely repeated, so they are not cached. */
const keptTextLength = 16 * 1024;
/** Maximum size of a string or blob. It is fixed, so that replicas with more memory give the same result. */
export const valueBytesMax = 64 * 1024 * 1024;
/** See `cut-text.ts`. A write's result may not be larger under later command versions. */
const wholeBytesMax = 1024 * 1024;

/**
 * The form of results:
 *
 * - `plain`: integers are numbers where that is exact.
 * - `typed`: integers are bigints, columns have their declared types, and failures have SQLite's result code.
 * - `none`: as `typed`, without rows.
 */
export type Output = 'plain' | 'typed' | 'none';

/** An open query. */
export interface Cursor {
  readonly rows: Iterator<SqlValue[]>;
  /** Call it after the first step: SQLite recompiles a statement that is older than its tables. */
  columns(): readonly string[];
}

interface Table {
  readonly schema: string;
  readonly name: string;
}

/** What the authorizer has seen of a statement and its triggers. */
interface Effects {
  /** By qualified name. */
  readonly insertsInto: Map<string, Table>;
  /** Tables and views, and perhaps other names. */
  readonly readsFrom: Set<string>;
  callsLastRowId: boolean;
  readsStatistics: boolean;
  writesData: boolean;
}

/** A user's statement. */
interface Prepared {
  readonly statement: PreparedStatement;
  readonly effects: Effects;
  /** See `insertsAtOnce` of `plans.ts`. Evaluated on the second use, because most SQL with literal values is used once. */
  insertsAtOnce?: boolean | undefined;
}

const noEffects = (): Effects => ({
  insertsInto: new Map(),
  readsFrom: new Set(),
  callsLastRowId: false,
  readsStatistics: false,
  writesData: false,
});

export class Connection {
  readonly database: DatabaseFile;
  readonly ports: WorkerPorts;
  readonly depth: DepthGuard;
  output: Output = 'plain';
  /** The state of the client's connection. A value is missing until a statement sets it, unless the client has a connection. */
  counters: Partial<Counters> = {};
  /** Increases whenever the schema or its statistics may have changed. */
  schemaEpoch = 0;
  /** Whether a statement may have created a temporary object. `CommitChecks` resets it. */
  usesTemporary = false;
  /** Whether tables are watched, and what prepares their triggers for a transaction: see `change-capture.ts`. */
  isWatched = false;
  beforeBegin: (() => void) | null = null;
  #settings = usualSettings;
  readonly #isWriter: boolean;
  readonly #prepared: StatementCache<Prepared>;
  readonly #own = new Map<string, PreparedStatement>();
  /** Statements that look for the maximum rowid, by table; null for a table without rowids. */
  readonly #largestRows = new Map<string, PreparedStatement | null>();
  /** The purpose of the user's statement that SQLite is compiling; null for a statement of ours. */
  #purpose: Purpose | null = null;
  #denial: string | null = null;
  /** Does nothing, but the driver reports SQLite's own counters after it. */
  readonly #readCounters: PreparedStatement;
  /** Whether SQLite's last rowid was set to `#noRowId` before the running statement. */
  #isRowIdReset = false;
  /** Tables without the maximum rowid, as long as only {@link insertOne} changes data. */
  readonly #tablesWithRoom = new Set<string>();
  #effects = noEffects();
  /** Whether SQLite's plans may have changed since they were last refreshed. */
  #plansChanged = false;
  #plansChangedInTransaction = false;
  #isInMemory = false;
  /** Whether statements run only for their errors. */
  #isForErrors = false;
  #commandVersion = newestCommandVersion;
  #isApplyingLog = false;
  /** The results of {@link withSortedGroups}, under one schema, and whether any of its views can need a correction. */
  #sorted = { version: NaN, hasViews: false, texts: new Map<string, string>() };

  constructor(path: string, purpose: 'write' | 'query', ports: WorkerPorts, longestValue = valueBytesMax) {
    this.ports = ports;
    this.#prepared = new StatementCache(ports, preparedMax);
    this.#isWriter = purpose === 'write';
    this.database = ports.connect(path);
    try {
      // The Raft log provides durability: after a crash, missing writes are applied again.
      this.database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;');
    } catch (error) {
      // This opens the WAL. Without a descriptor for that, each retry would keep another of the database file.
      this.database.close();
      throw error;
    }
    if (purpose === 'query') this.database.exec('PRAGMA query_only = ON;');
    this.#readCounters = this.database.prepare('SELECT 1');
    this.depth = new DepthGuard({
      readSchema: (condition) => this.#compiling(null, () => this.#readSchema(condition)),
      schemaVersion: () => this.#schemaVersion(),
      stackReserveBytes: ports.stackReserveBytes ?? 0,
    });
    this.#defineCounters();
    this.database.restrict(longestValue, (action, first, second, schema, within) =>
      this.#authorize({ action, first: first ?? '', second: second ?? '', schema, within }),
    );
  }

  /** The command version under which statements run; see command-version.ts. */
  get commandVersion(): number {
    return this.#commandVersion;
  }

  set commandVersion(commandVersion: number) {
    // A compiled statement keeps the permissions of its version.
    if (commandVersion !== this.#commandVersion) this.#prepared.clear();
    this.#commandVersion = commandVersion;
  }

  get settings(): Settings {
    return this.#settings;
  }

  /** SQLite changes `foreign_keys` only between transactions. */
  set settings(settings: Settings) {
    const { keysAtEnd, plainRename } = settings;
    if (keysAtEnd !== this.#settings.keysAtEnd) this.database.exec(`PRAGMA foreign_keys = ${!keysAtEnd}`);
    if (plainRename !== this.#settings.plainRename)
      this.database.exec(`PRAGMA legacy_alter_table = ${plainRename}`);
    this.#settings = settings;
  }

  /** Applies Raft log entries, whose results all replicas must agree on. */
  applyingLog<T>(work: () => T): T {
    this.#isApplyingLog = true;
    try {
      return this.depth.committed(work);
    } finally {
      this.#isApplyingLog = false;
    }
  }

  /** The SQL in a form that SQLite orders correctly under the current schema: see `group-order.ts`. */
  withSortedGroups(sql: string): string {
    if (!/\bfrom\b/i.test(sql)) return sql;
    const version = this.#schemaVersion();
    if (version !== this.#sorted.version) {
      const views = this.#compiling(null, () => this.#readSchema(`type = 'view' AND ${storedMayNeedSort}`));
      this.#sorted = { version, hasViews: views.length > 0, texts: new Map() };
    }
    const { hasViews, texts } = this.#sorted;
    if (!hasViews && !mayNeedSort(sql)) return sql;
    const sort = (): string =>
      (hasViews ? withSortedViews : withSortedGroups)(sql, this.depth.schema().graph.viewsNamed);
    return sql.length > keptTextLength ? sort() : cached(texts, sql, sort);
  }

  /** Runs work that may update `sqlite_schema`, and makes all connections reload the schema. */
  editSchema(work?: () => void): void {
    const [row] = this.all<{ schema_version: number }>('PRAGMA schema_version');
    this.database.editSchema(() => {
      work?.();
      this.database.exec(`PRAGMA schema_version = ${(row?.schema_version ?? 0) + 1}`);
    });
    this.#plansChanged = true;
  }

  /** Runs a statement of ours. */
  all<Row>(sql: string, ...values: readonly SqlValue[]): Row[] {
    // See `DepthGuard.allows`.
    if (sql.includes('pragma_table_list')) this.depth.schema();
    try {
      return rowsOf(this.ownStatement(sql), values);
    } finally {
      this.depth.after();
    }
  }

  run(sql: string, ...values: readonly SqlValue[]): void {
    this.ownStatement(sql).run(values);
  }

  /** A statement of ours, which is cached. */
  ownStatement(sql: string): PreparedStatement {
    return cached(this.#own, sql, () => this.database.prepare(sql));
  }

  /** Runs statements of ours, even from a function that a user's statement has called. */
  unrestricted<T>(work: () => T): T {
    return this.#compiling(null, work);
  }

  /**
   * Whether the plans of all statements show that their work is proportional to the data, and needs little memory. Null: the only
   * statement does not compile.
   */
  isProportional(statements: readonly Statement[]): boolean | null {
    try {
      return statements.every(({ sql: whole, verb, readOnly }) => {
        if (verb === 'explain') return true;
        const sql = withFewRows(whole);
        const [plan, program] = [this.#planOf(sql), this.#inspect(sql, 'EXPLAIN ', readControlFlow)];
        return isProportional(plan, program) && !mayNeedMuchMemory(sql, program, readOnly);
      });
    } catch {
      // One of several may use a table that an earlier one creates.
      return statements.length === 1 ? null : false;
    }
  }

  /** Whether a query ends soon; see `isShort` of `plans.ts`. One that does not compile fails immediately. */
  isShort({ sql, verb }: Statement, program: readonly Operation[], isLarge: boolean): boolean {
    if (verb === 'explain') return true;
    try {
      return isShort(this.#planOf(sql), isLarge) && !mayNeedMuchMemory(sql, program, true);
    } catch {
      return true;
    }
  }

  /** The bytecode of a user's statement. Null: it has more operations than `lengthMax`. */
  programOf(sql: string, lengthMax: number = programLengthMax): readonly Operation[] | null {
    return this.#inspect(sql, 'EXPLAIN ', (explain) => readProgram(explain, lengthMax));
  }

  /** Compiles a user's query. Do not run it after a schema change, because SQLite then recompiles it without the authorizer. */
  prepareQuery(
    sql: string,
    purpose: Purpose = 'query',
  ): {
    readonly statement: PreparedStatement;
    readonly sources: ReadonlySet<string>;
  } {
    this.#effects = noEffects();
    const statement = this.#compiling(purpose, () => this.#compile(sql));
    return { statement, sources: this.#effects.readsFrom };
  }

  /** The result columns of a user's statement, which is not executed. @throws Error if it does not compile */
  describe(sql: string): readonly SqlColumn[] {
    return this.#inspect(sql, '', ({ typedColumns }) => typedColumns);
  }

  /** Why the authorizer would deny this SQL in a write; null if it would not. Other errors are ignored. */
  denialInWrite(sql: string, purpose: 'write' | 'create' = 'write'): string | null {
    this.asUser(purpose, () => (this.#compile(sql), noRows));
    return this.#denial;
  }

  /**
   * Runs a user's statement. An error of the statement is returned as a result.
   * @throws Error when the disk or the memory of this node fails
   */
  execute(
    statement: Statement,
    values: readonly SqlValue[],
    resultBytesMax: number,
    given: Purpose = this.#isWriter ? purposeOf(statement) : 'query',
  ): SqlResult {
    const { sql, verb, changesRows } = statement;
    if (given !== 'query' && verb === 'explain') return { ok: false, error: replicaSpecific('EXPLAIN') };
    const purpose = verb === 'explain' ? 'describe' : given;
    this.#tablesWithRoom.clear();
    const inserts = this.#isWriter && changesRows && /\b(insert|replace)\b/i.test(sql);
    const outcome = this.asUser(purpose, () => {
      const { statement: prepared, effects } = this.#find(sql, purpose);
      // The statement is read-only. FTS5 may still compile writes of its own while it runs.
      if (purpose === 'query') this.#purpose = 'describe';
      // The statistics include the internal tables, which differ between replicas.
      if (
        supports(this.#commandVersion, 'strictAuthorizer') &&
        effects.readsStatistics &&
        effects.writesData &&
        purpose !== 'alter'
      )
        return { ok: false, error: replicaSpecific('sqlite_stat1') };
      // SQLite's last rowid depends on what this connection ran before, and so differs after a restart.
      if (inserts || (this.#isWriter && effects.callsLastRowId && changesRows)) this.#resetRowId();
      const counts = this.output === 'none' || !prepared.returnsRows ? prepared.run(values.map(bound)) : null;
      const result = counts === null ? this.#collect(prepared, values, resultBytesMax) : noRows;
      if (!result.ok || !this.#isWriter || !changesRows) return result;
      this.#purpose = null;
      const full = this.#fullTable();
      if (full !== null) return full;
      const { changes, lastInsertRowid } = counts ?? this.#readCounters.run();
      return { ...result, ...this.#count(changes, inserts ? lastInsertRowid : this.#noRowId) };
    });
    // `OR FAIL` keeps the rows that were inserted before the error.
    const mayKeepRows = !outcome.ok && outcome.code !== undefined && this.#isWriter && changesRows;
    return (mayKeepRows && this.database.isTransaction && this.#fullTable()) || outcome;
  }

  /**
   * The fast path for a single-row insert, at a third of the usual cost: a failure leaves nothing to undo, and the driver reports the
   * counts.
   * @returns null for any other statement, and on first use. Then nothing has happened.
   */
  insertOne(sql: string, values: readonly SqlValue[]): SqlResult | null {
    const prepared = this.#prepared.get(sql);
    if (prepared === undefined || this.#settings.keysAtEnd || this.#isInMemory) return null;
    const { statement, effects } = prepared;
    prepared.insertsAtOnce ??= !effects.readsStatistics && this.#insertsAtOnce(sql);
    if (
      !prepared.insertsAtOnce ||
      ![...effects.insertsInto].every(([key, table]) => this.#hasRoom(key, table))
    )
      return null;
    this.#effects = effects;
    return this.asUser('write', () => {
      const { changes, lastInsertRowid: id } = statement.run(values.map(bound));
      if (id === largestRowId && changes !== 0n) {
        this.#purpose = null;
        this.rollback();
        return tableIsFull(Array.from(effects.insertsInto.values(), ({ name }) => name).join());
      }
      return {
        ok: true,
        columns: [],
        rows: [],
        ...this.#count(changes, changes === 0n ? this.#noRowId : id),
      };
    });
  }

  /**
   * Makes SQLite drop its plans, after a schema migration or new statistics, and after such a change was rolled back. An old plan could
   * return rows in another order than on a replica that has just started.
   * @param cause the statement that has just succeeded.
   */
  refreshPlans(cause?: Statement): void {
    if (!this.#plansChanged) return;
    this.#plansChanged = false;
    this.#plansChangedInTransaction = true;
    this.schemaEpoch++;
    if (cause === undefined || !this.#onlyAdds(cause)) this.database.exec('PRAGMA writable_schema = RESET');
    this.#largestRows.clear();
    this.#prepared.clear();
  }

  /** To be called after a schema change of ours. */
  invalidatePlans(): void {
    this.#plansChanged = true;
    this.refreshPlans();
  }

  begin(): void {
    this.beforeBegin?.();
    this.#plansChangedInTransaction = false;
    this.run('BEGIN IMMEDIATE');
  }

  /** Rolls the transaction back, unless a statement has done so. */
  rollback(): void {
    if (this.database.isTransaction) this.database.exec('ROLLBACK');
    this.rolledBack();
  }

  /** To be called after a rollback to a savepoint. */
  rolledBack(): void {
    this.#tablesWithRoom.clear();
    this.#plansChanged ||= this.#plansChangedInTransaction;
    this.refreshPlans();
  }

  /**
   * Runs transactions that write to disk only when they commit. `SQLITE_FULL` then concerns a table and not the disk, so it is the result
   * on every replica.
   */
  inMemory<T>(work: () => T): T {
    this.database.exec('PRAGMA cache_spill = OFF; PRAGMA temp_store = MEMORY;');
    this.#isInMemory = true;
    try {
      return work();
    } finally {
      this.#isInMemory = false;
      this.database.exec('PRAGMA cache_spill = ON; PRAGMA temp_store = DEFAULT;');
    }
  }

  get isInMemory(): boolean {
    return this.#isInMemory;
  }

  /**
   * Runs statements without reading their rows. Only then does every error have a result code, which tells a statement's errors from the
   * node's.
   */
  forErrors<T>(work: () => T): T {
    this.#isForErrors = true;
    try {
      return work();
    } finally {
      this.#isForErrors = false;
    }
  }

  /** The rows of a user's query, to be read within {@link asUser}. */
  iterate({ sql, verb }: Statement, values: readonly SqlValue[]): Cursor {
    // Not cached, because each iteration needs a statement of its own.
    const statement = this.#compiling(verb === 'explain' ? 'describe' : 'query', () => this.#compile(sql));
    return {
      rows: statement.rows(values.map(bound)),
      columns: () => statement.typedColumns.map(({ name }) => name),
    };
  }

  /**
   * Runs work under the authorizer. An error of the statement is returned as a result.
   * @throws Error when the disk or the memory of this node fails
   */
  asUser(purpose: Purpose, work: () => SqlResult): SqlResult {
    this.#purpose = purpose;
    this.#denial = null;
    try {
      return work();
    } catch (error) {
      this.#purpose = null;
      return this.failureOf(error, this.#denial);
    } finally {
      this.#purpose = null;
      this.#isRowIdReset = false;
      this.depth.after();
    }
  }

  /** @throws Error the error itself, if it is a failure of this node */
  failureOf(error: unknown, denial: string | null = null): SqlFailure {
    // Without a result code, so that a transaction leaves the statement out of its Raft log entry.
    if (error instanceof DepthError) return { ok: false, error: error.message };
    if (this.#isInMemory && isFull(error))
      return { ok: false, error: `a table has reached the maximum rowid, ${largestRowId}` };
    if (isNodeFailure(error)) throw error;
    if (denial !== null) return { ok: false, error: denial };
    const described = describeError(error).replace(/\.$/, '');
    if (this.output === 'plain') return { ok: false, error: described };
    // SQLite clients get the message unchanged, since a trigger may have raised it.
    const message = isSqliteError(error) ? (error as Error).message : described;
    return { ok: false, error: message, code: resultCodeOf(error) ?? generalError };
  }

  close(): void {
    this.#prepared.clear();
    this.#own.clear();
    this.database.close();
  }

  /**
   * Whether the statement has left SQLite's parsed schema as a reload would. A reload after each of many tables takes quadratic time. But
   * statistics may remain under the new name, a reload reopens the full-text tables, and a new table can shadow a function such as
   * `json_each`, whose columns a view has cached.
   */
  #onlyAdds({ sql }: Statement): boolean {
    const [, type] = /^create\s+(?:unique\s+)?(table|index|trigger)\b/i.exec(sql) ?? [];
    if (type === undefined || this.usesTemporary || predates(this.#commandVersion, 'keptSchema'))
      return false;
    // WITHOUT ROWID removes repeated columns from the primary key, and only a reload corrects that key's row estimates.
    if (/\bwithout\b/i.test(sql)) return false;
    // Views and virtual tables have no root page.
    const types = type.toLowerCase() === 'table' ? "'table', 'view'" : "'table'";
    const condition = `name = 'sqlite_stat1' OR rootpage = 0 AND type IN (${types})`;
    return this.all(`SELECT 1 FROM main.sqlite_schema WHERE ${condition} LIMIT 1`).length === 0;
  }

  #authorize(access: Access): number {
    if (!this.depth.allows(access)) return codes.SQLITE_DENY;
    if (this.#purpose === null || (this.isWatched && isCapture(access))) return codes.SQLITE_OK;
    const denial = denialOf(this.#purpose, this.#commandVersion, access) ?? this.depth.denialOf(access);
    if (denial !== null) {
      this.#denial ??= denial;
      return codes.SQLITE_DENY;
    }
    if (this.#purpose === 'describe') return codes.SQLITE_OK;
    const { action, first, second } = access;
    const effects = this.#effects;
    if (action === codes.SQLITE_INSERT) {
      const schema =
        access.schema === 'temp' && supports(this.#commandVersion, 'strictAuthorizer') ? 'temp' : 'main';
      effects.insertsInto.set(`${schema}.${quotedName(first)}`, { schema, name: first });
      this.usesTemporary ||= schema === 'temp';
    }
    if (action === codes.SQLITE_FUNCTION && second === 'last_insert_rowid') effects.callsLastRowId = true;
    if (action === codes.SQLITE_READ) effects.readsFrom.add(first);
    if (access.within !== null) effects.readsFrom.add(access.within);
    if (action === codes.SQLITE_READ && statistics.test(first)) effects.readsStatistics = true;
    if (isWrite(access) && !statistics.test(first)) effects.writesData = true;
    if (changesPlans(access)) this.#plansChanged = true;
    return codes.SQLITE_OK;
  }

  /** Compiles a user's statement only to read something about it. */
  #inspect<T>(sql: string, prefix: string, read: (statement: PreparedStatement) => T): T {
    return this.#compiling('describe', () => {
      const statement = this.#compile(sql, prefix);
      try {
        return read(statement);
      } finally {
        statement.close();
      }
    });
  }

  /** Compiles a user's statement that changes nothing. @throws DepthError */
  #compile(given: string, prefix = ''): PreparedStatement {
    const sql = this.#corrected(given);
    this.depth.before(sql, false);
    try {
      return this.database.prepare(prefix + sql);
    } finally {
      this.depth.after();
    }
  }

  /** A write of an older command version runs as it is. */
  #corrected(sql: string): string {
    return this.#purpose === 'query' || supports(this.#commandVersion, 'sortedGroups')
      ? this.withSortedGroups(sql)
      : sql;
  }

  #readSchema(condition: string): readonly string[] {
    const stored = schemaReaderOf(this.database)(condition);
    return this.usesTemporary
      ? [...stored, ...schemaReaderOf(this.database, 'sqlite_temp_schema')(condition)]
      : stored;
  }

  /** After a rollback, SQLite's own version of the writer's schema can repeat. */
  #schemaVersion(): number {
    if (this.#isWriter) return this.#plansChanged ? NaN : this.schemaEpoch;
    return Number(this.#compiling(null, () => this.ownStatement('PRAGMA schema_version').first()?.[0]));
  }

  #compiling<T>(purpose: Purpose | null, work: () => T): T {
    const outer = this.#purpose;
    this.#purpose = purpose;
    try {
      return work();
    } finally {
      this.#purpose = outer;
    }
  }

  /** Replaces the functions that report a connection's history: ours is shared by all clients, and differs between replicas. */
  #defineCounters(): void {
    const counter = (name: keyof Counters, call: string): bigint | number => {
      // Older commands can reach these functions through a column default.
      if (predates(this.#commandVersion, 'counters')) return this.#readCounters.run()[name];
      const value = this.counters[name];
      if (value !== undefined) return value;
      throw new Error(`${call} needs an earlier write in the same SQL string, or a libSQL connection`);
    };
    const define = (name: string, call: () => bigint | number): void =>
      this.database.define(name, call, false);
    define('changes', () => counter('changes', 'changes()'));
    define('last_insert_rowid', () => {
      const id = this.#isRowIdReset ? this.#readCounters.run().lastInsertRowid : this.#noRowId;
      return id === this.#noRowId ? counter('lastInsertRowid', 'last_insert_rowid()') : id;
    });
    define('total_changes', () => {
      throw new Error(replicaSpecific('total_changes()'));
    });
  }

  /**
   * Stands for "nothing was inserted". No table may keep the maximum rowid. Before command version 3, an inserted rowid 0 was not reported.
   */
  get #noRowId(): bigint {
    return supports(this.#commandVersion, 'counters') ? largestRowId : 0n;
  }

  #resetRowId(): void {
    const purpose = this.#purpose;
    this.#purpose = null;
    this.run('INSERT OR REPLACE INTO _cluster_none VALUES (?)', this.#noRowId);
    this.#purpose = purpose;
    this.#isRowIdReset = true;
  }

  /** Records a statement that has changed rows. */
  #count(
    changes: number | bigint,
    id: number | bigint,
  ): { rowsAffected: number; lastInsertRowid: number | bigint | null } {
    const hasInserted = BigInt(id) !== this.#noRowId;
    this.counters = {
      ...this.counters,
      changes: BigInt(changes),
      ...(hasInserted && { lastInsertRowid: BigInt(id) }),
    };
    return {
      rowsAffected: Number(changes),
      lastInsertRowid: hasInserted ? (plainValue(id) as number | bigint) : null,
    };
  }

  #collect(statement: PreparedStatement, values: readonly SqlValue[], resultBytesMax: number): SqlResult {
    if (this.#isForErrors) return this.#firstRowError(statement, values);
    const isTyped = this.output === 'typed';
    const cutsText = this.#isApplyingLog && predates(this.#commandVersion, 'wholeText');
    const collector = new RowCollector(resultBytesMax, isTyped);
    const whole =
      cutsText && this.#commandVersion >= baselineVersion ? new RowCollector(wholeBytesMax, isTyped) : null;
    const rows = statement.rows(values.map(bound));
    try {
      for (const row of rows) {
        whole?.add(row);
        if (!collector.add(cutsText ? cutAtNul([...row]) : row))
          return {
            ok: false,
            tooLarge: true,
            error: `the result exceeds the limit of ${resultBytesMax} bytes`,
          };
      }
    } catch (error) {
      // Otherwise the next use of the cached statement would fail, too.
      rows.return?.();
      throw error;
    }
    // Read the columns now: SQLite recompiles a statement that is older than its tables.
    const typed = statement.typedColumns;
    const columns = typed.map(({ name }) => name);
    if (whole?.rows.length === collector.rows.length)
      wholeTables.set(collector.rows, { columns, rows: whole.rows });
    const result = { ...noRows, columns: cutsText ? statement.columns : columns, rows: collector.rows };
    return isTyped ? { ...result, types: typed.map(({ type }) => type) } : result;
  }

  #firstRowError(statement: PreparedStatement, values: readonly SqlValue[]): SqlResult {
    try {
      statement.first(values.map(bound));
      return noRows;
    } catch (error) {
      const failure = this.failureOf(error, this.#denial);
      // A replica that reads the rows gets no code from the driver, and all must store the same result.
      return failure.code === undefined ? failure : { ...failure, code: generalError };
    }
  }

  #insertsAtOnce(sql: string): boolean {
    try {
      const program = this.programOf(sql);
      return program !== null && insertsAtOnce(program, watchTriggerPrefix);
    } catch {
      // Its table is gone, or only writes of its version may run it.
      return false;
    }
  }

  #planOf(sql: string): readonly PlanStep[] {
    return this.#inspect(sql, 'EXPLAIN QUERY PLAN ', rowsOf<PlanStep>);
  }

  /** Whether the table lacks the maximum rowid. */
  #hasRoom(key: string, table: Table): boolean {
    if (this.#tablesWithRoom.has(key)) return true;
    if (this.#hasLargestRow(key, table)) return false;
    this.#tablesWithRoom.add(key);
    return true;
  }

  /** The failure, if the last statement has inserted into a table that now has the maximum rowid. */
  #fullTable(): SqlResult | null {
    for (const [key, table] of this.#effects.insertsInto)
      if (this.#hasLargestRow(key, table)) return tableIsFull(table.name);
    return null;
  }

  #hasLargestRow(key: string, { schema, name }: Table): boolean {
    let find = this.#largestRows.get(key);
    if (find === undefined) {
      const id = rowIdOf(this, name, schema);
      find = id === null ? null : this.database.prepare(`SELECT 1 FROM ${key} WHERE ${id} = ${largestRowId}`);
      this.#largestRows.set(key, find);
    }
    return find !== null && find.first() !== undefined;
  }

  #find(given: string, purpose: Purpose): Prepared {
    const sql = this.#corrected(given);
    this.depth.before(sql);
    this.#effects = noEffects();
    const prepare = (): Prepared => ({ statement: this.database.prepare(sql), effects: this.#effects });
    // A cached EXPLAIN would read table names from the schema that it was compiled with, and crash the process if that is gone.
    const isKept = purpose !== 'describe' && sql.length <= keptTextLength;
    // The same SQL has other permissions as a query than in a write.
    const prepared = isKept
      ? this.#prepared.find(purpose === 'query' ? `\0${sql}` : sql, prepare)
      : prepare();
    // SQLite may recompile the statement, and then reports its tables again.
    this.#effects = prepared.effects;
    return prepared;
  }
}

const tableIsFull = (table: string): SqlResult => ({
  ok: false,
  error: `table ${table} contains the maximum rowid, ${largestRowId}`,
});

function rowsOf<Row>(statement: PreparedStatement, values: readonly SqlValue[] = []): Row[] {
  const rows = statement.all(values);
  const { columns } = statement;
  return rows.map((row) => {
    const object: Record<string, SqlValue> = {};
    for (const [at, name] of columns.entries()) object[name] = plainValue(row[at] ?? null);
    return object as Row;
  });
}

function cached<T>(cache: Map<string, T>, sql: string, make: () => T): T {
  const found = cache.get(sql);
  if (found !== undefined) return found;
  if (cache.size >= preparedMax) cache.clear();
  const made = make();
  cache.set(sql, made);
  return made;
}

function purposeOf({ verb, changesRows, readOnly }: Statement): Purpose {
  if (changesRows || readOnly) return 'write';
  return verb === 'create' ? 'create' : 'alter';
}

/** SQLite stores booleans as 1 and 0. `withExactValues` replaces a string with a NUL, which the driver would truncate. */
export function bound(value: SqlValue): SqlValue {
  if (typeof value === 'boolean') return Number(value);
  if (typeof value === 'string' && value.includes('\0'))
    throw new Error('a string cannot contain NUL: pass it as a blob');
  return value;
}
