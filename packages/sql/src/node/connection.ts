/** A connection to the database file. On it, `authorizer.ts` restricts the statements of users, but not ours. */
import { describeError } from '@cluster/core/thread';
import type { SqlValue } from '@cluster/transactions';
import { newestRules } from '../commands.ts';
import type { SqlResult } from '../results.ts';
import type { Settings } from '../settings.ts';
import type { Statement } from '../statements.ts';
import { codes, DatabaseFile, type PreparedStatement } from './driver.ts';
import { isFull, isNodeFailure } from './node-failures.ts';
import { changesPlans, type Purpose, refusalOf } from './authorizer.ts';
import {
  endsAtOnce,
  insertsAtOnce,
  isProportional,
  isShort,
  type Operation,
  type PlanStep,
} from './plans.ts';
import { largestRowId, quotedName, rowIdOf } from './row-ids.ts';
import { plainValue, RowCollector } from './rows.ts';

const preparedMax = 256;
/** Hardly any longer statement comes twice. */
const keptTextLength = 16 * 1024;
/** Longest text or blob, the same on every replica, whatever memory there is. */
export const valueBytesMax = 64 * 1024 * 1024;

/** A user's statement. */
interface Prepared {
  readonly statement: PreparedStatement;
  /** Tables that it, or a trigger of it, inserts into. */
  readonly insertsInto: Set<string>;
  /** See `insertsAtOnce` of `plans.ts`. Undefined: not judged yet, because hardly any text with values in it comes twice. */
  insertsAtOnce?: boolean | undefined;
}

export class Connection {
  readonly database: DatabaseFile;
  /** Whether foreign keys are off, and have to be checked at the end of a text. */
  checksKeysAtEnd = false;
  #areKeysOff = false;
  readonly #isWriter: boolean;
  readonly #prepared = new Map<string, Prepared>();
  readonly #own = new Map<string, PreparedStatement>();
  /** Statements that find the row with the largest number, by table; null where rows have no numbers. */
  readonly #largestRows = new Map<string, PreparedStatement | null>();
  /** The purpose of the user's statement that SQLite is compiling; null for a statement of ours. */
  #purpose: Purpose | null = null;
  #refusal: string | null = null;
  readonly #countsOfLast: PreparedStatement;
  /** Tables that have no row with the largest number, as long as only {@link insertOne} changes data. */
  readonly #tablesWithRoom = new Set<string>();
  #insertsInto = new Set<string>();
  /** Whether the plans of SQLite have changed since they were last refreshed. */
  #plansChanged = false;
  #plansChangedInTransaction = false;
  #isInMemory = false;
  /** Whether statements run only for their errors. */
  #isForErrors = false;
  #rules = newestRules;

  constructor(path: string, purpose: 'write' | 'query', longestValue = valueBytesMax) {
    this.#isWriter = purpose === 'write';
    this.database = new DatabaseFile(path, { timeout: 60_000 });
    // The database is durable later than the log. An older database is brought up to date from the log.
    this.database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;');
    if (purpose === 'query') this.database.exec('PRAGMA query_only = ON;');
    this.#countsOfLast = this.database.prepare('SELECT changes(), last_insert_rowid()');
    this.database.restrict(longestValue, (action, first, second) => {
      if (this.#purpose === null) return codes.SQLITE_OK;
      const refusal = refusalOf(this.#purpose, this.#rules, action, first, second);
      if (refusal !== null) {
        this.#refusal ??= refusal;
        return codes.SQLITE_DENY;
      }
      if (action === codes.SQLITE_INSERT) this.#insertsInto.add(first ?? '');
      if (changesPlans(action, first)) this.#plansChanged = true;
      return codes.SQLITE_OK;
    });
  }

  /** The rules by which statements are applied; see `newestRules`. */
  get rules(): number {
    return this.#rules;
  }

  set rules(rules: number) {
    // A compiled statement has the permissions of its rules.
    if (rules !== this.#rules) this.#prepared.clear();
    this.#rules = rules;
  }

  /** Runs a statement of ours. */
  all<Row>(sql: string, ...values: readonly SqlValue[]): Row[] {
    return rowsOf(this.#ownStatement(sql), values);
  }

  run(sql: string, ...values: readonly SqlValue[]): void {
    this.#ownStatement(sql).run(values);
  }

  /** Whether the plans of all statements show that their work is in proportion to the data. */
  judge(statements: readonly Statement[]): boolean {
    try {
      return statements.every(({ sql }) =>
        isProportional(
          rowsOf<PlanStep>(this.database.prepare(`EXPLAIN QUERY PLAN ${sql}`)),
          this.#programOf(sql),
        ),
      );
    } catch {
      // Alone it fails on every replica, too. Of several, one may have made the table of the next.
      return statements.length === 1;
    }
  }

  /** Whether a query ends soon; see `isShort` of `plans.ts`. One that cannot be compiled does: it fails. */
  isShort({ sql, verb }: Statement, isLarge: boolean): boolean {
    if (verb === 'explain') return true;
    try {
      return isShort(rowsOf<PlanStep>(this.database.prepare(`EXPLAIN QUERY PLAN ${sql}`)), isLarge);
    } catch {
      return true;
    }
  }

  /** How far a query comes at once; null: not to its first row. See `endsAtOnce` of `plans.ts`. */
  comesAtOnceTo(sql: string): 'row' | 'end' | null {
    const program = this.#programOf(sql);
    if (endsAtOnce(program, 'end')) return 'end';
    return endsAtOnce(program, 'row') ? 'row' : null;
  }

  /** Compiles a user's query, with its permissions. Do not run it after a change of the schema, because then SQLite compiles it anew. */
  prepareQuery(sql: string): PreparedStatement {
    this.#purpose = 'query';
    try {
      return this.database.prepare(sql);
    } finally {
      this.#purpose = null;
    }
  }

  /**
   * Runs a user's statement. An error of the statement is returned as a result.
   * @throws Error when the disk or the memory of this node fails
   */
  execute(
    statement: Statement,
    values: readonly SqlValue[],
    resultBytesMax: number,
    purpose: Purpose = this.#isWriter ? purposeOf(statement) : 'query',
  ): SqlResult {
    const { sql, verb, changesRows } = statement;
    if (purpose !== 'query' && verb === 'explain')
      return { ok: false, error: 'EXPLAIN tells of one copy only' };
    this.#tablesWithRoom.clear();
    const inserts = this.#isWriter && changesRows && /\b(insert|replace)\b/i.test(sql);
    // Otherwise, a statement that inserts nothing would return the last id of this connection, which is another one after a restart.
    if (inserts) this.run('INSERT OR REPLACE INTO _cluster_none VALUES (0)');
    return this.asUser(purpose, () => {
      // On a connection that writes, a query has other permissions than the same text in a write: it is not kept.
      const isKept =
        verb !== 'explain' && (purpose !== 'query' || !this.#isWriter) && sql.length <= keptTextLength;
      const { statement: prepared, insertsInto } = this.#find(sql, isKept);
      const result = this.#collect(prepared, values, resultBytesMax);
      if (!result.ok || !this.#isWriter || !changesRows) return result;
      this.#purpose = null;
      const full = [...insertsInto].find((table) => this.#hasLargestRow(table));
      if (full !== undefined) return tableIsFull(full);
      const { changes, id } = this.#counts();
      return { ...result, rowsAffected: changes, lastInsertRowid: inserts ? idOf(id) : null };
    });
  }

  /**
   * Runs a statement that inserts one row, with a third of the work that others need: when it fails, there is nothing to undo, and the driver knows
   * its counts. Null: it is no such statement, or comes for the first time. Then nothing has happened.
   */
  insertOne(sql: string, values: readonly SqlValue[]): SqlResult | null {
    const prepared = this.#prepared.get(sql);
    if (prepared === undefined || this.#areKeysOff || this.#isInMemory) return null;
    const { statement, insertsInto } = prepared;
    prepared.insertsAtOnce ??= this.#insertsAtOnce(sql);
    if (!prepared.insertsAtOnce || ![...insertsInto].every((table) => this.#hasRoom(table))) return null;
    this.#insertsInto = insertsInto;
    return this.asUser('write', () => {
      const { changes, lastInsertRowid: id } = statement.run(values.map(bound));
      if (id === largestRowId && changes !== 0n) {
        this.#purpose = null;
        this.rollback();
        return tableIsFull([...insertsInto].join());
      }
      const lastInsertRowid = changes === 0n ? null : idOf(id);
      return { ok: true, columns: [], rows: [], rowsAffected: Number(changes), lastInsertRowid };
    });
  }

  /**
   * Makes SQLite forget its plans, after a change of the schema or of its statistics, and after one was undone. Otherwise its old plans
   * could return rows in another order than on a replica that has just started.
   */
  refreshPlans(): void {
    if (!this.#plansChanged) return;
    this.#plansChanged = false;
    this.#plansChangedInTransaction = true;
    this.database.exec('PRAGMA writable_schema = RESET');
    this.#largestRows.clear();
    for (const prepared of this.#prepared.values()) prepared.insertsAtOnce = undefined;
  }

  /** Begins a transaction. */
  begin(): void {
    this.#plansChangedInTransaction = false;
    this.run('BEGIN IMMEDIATE');
  }

  /** Rolls the transaction back, unless a statement has done so. */
  rollback(): void {
    if (this.database.isTransaction) this.database.exec('ROLLBACK');
    this.#tablesWithRoom.clear();
    this.#plansChanged ||= this.#plansChangedInTransaction;
    this.refreshPlans();
  }

  /**
   * Runs transactions that write to the disk only at their end. An error that something is full then concerns a table and not the disk, so
   * it is the result on every replica.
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

  /** Runs statements without their rows: only then do all errors have a code, which tells those of a statement from those of this node. */
  forErrors<T>(work: () => T): T {
    this.#isForErrors = true;
    try {
      return work();
    } finally {
      this.#isForErrors = false;
    }
  }

  /** Runs transactions with settings of their own. SQLite changes foreign keys only between transactions. */
  withSettings<T>(settings: Settings, work: () => T): T {
    const renaming = settings.plainRename ? () => this.renamingPlainly(work) : work;
    if (!settings.keysAtEnd) return renaming();
    this.checksKeysAtEnd = settings.keysUnchecked !== true;
    this.#areKeysOff = true;
    this.database.exec('PRAGMA foreign_keys = OFF');
    try {
      return renaming();
    } finally {
      this.checksKeysAtEnd = false;
      this.#areKeysOff = false;
      this.database.exec('PRAGMA foreign_keys = ON');
    }
  }

  /** Runs work in which renaming a table leaves views and triggers as they are, also those that refer to a missing table. */
  renamingPlainly<T>(work: () => T): T {
    this.database.exec('PRAGMA legacy_alter_table = ON');
    try {
      return work();
    } finally {
      this.database.exec('PRAGMA legacy_alter_table = OFF');
    }
  }

  /** The rows of a user's query, read one by one within {@link asUser}. */
  iterate(sql: string, values: readonly SqlValue[]): Iterator<SqlValue[]> {
    // Not cached, because each iteration needs a statement of its own.
    return this.database.prepare(sql).rows(values.map(bound));
  }

  /**
   * Runs work in which SQLite checks the permissions of a user's statement. A refusal is returned as a result.
   * @param purpose null: the statement may do everything
   * @throws Error when the disk or the memory of this node fails
   */
  asUser(purpose: Purpose | null, work: () => SqlResult): SqlResult {
    this.#purpose = purpose;
    this.#refusal = null;
    try {
      return work();
    } catch (error) {
      this.#purpose = null;
      if (this.#isInMemory && isFull(error))
        return { ok: false, error: `a table has used up its numbers, which end with ${largestRowId}` };
      if (isNodeFailure(error)) throw error;
      return { ok: false, error: this.#refusal ?? describeError(error).replace(/\.$/, '') };
    } finally {
      this.#purpose = null;
    }
  }

  close(): void {
    this.#prepared.clear();
    this.#own.clear();
    this.database.close();
  }

  #collect(statement: PreparedStatement, values: readonly SqlValue[], resultBytesMax: number): SqlResult {
    if (statement.columns.length === 0) {
      statement.run(values.map(bound));
      return noRows;
    }
    if (this.#isForErrors) {
      statement.first(values.map(bound));
      return noRows;
    }
    const collector = new RowCollector(resultBytesMax);
    const rows = statement.rows(values.map(bound));
    try {
      for (const row of rows)
        if (!collector.add(row))
          return { ok: false, tooLarge: true, error: `its result has more than ${resultBytesMax} bytes` };
    } catch (error) {
      // Otherwise the next use of the cached statement would fail, too.
      rows.return?.();
      throw error;
    }
    // Read the columns now: SQLite recompiles a statement that is older than its tables.
    const { columns } = statement;
    return { ok: true, columns, rows: collector.rows, rowsAffected: 0, lastInsertRowid: null };
  }

  /** Changed rows and inserted id of the last statement that changed rows. */
  #counts(): { readonly changes: number; readonly id: number | bigint } {
    const [changes, id] = this.#countsOfLast.first() as readonly [bigint, bigint];
    return { changes: Number(changes), id };
  }

  #insertsAtOnce(sql: string): boolean {
    try {
      return insertsAtOnce(this.#programOf(sql));
    } catch {
      // Its table is gone.
      return false;
    }
  }

  #programOf(sql: string): readonly Operation[] {
    return rowsOf<Operation>(this.database.prepare(`EXPLAIN ${sql}`));
  }

  /** Whether the table lacks a row with the largest number. */
  #hasRoom(table: string): boolean {
    if (this.#tablesWithRoom.has(table)) return true;
    if (this.#hasLargestRow(table)) return false;
    this.#tablesWithRoom.add(table);
    return true;
  }

  #hasLargestRow(table: string): boolean {
    let find = this.#largestRows.get(table);
    if (find === undefined) {
      const id = rowIdOf(this, table);
      find =
        id === null
          ? null
          : this.database.prepare(`SELECT 1 FROM ${quotedName(table)} WHERE ${id} = ${largestRowId}`);
      this.#largestRows.set(table, find);
    }
    return find !== null && find.first() !== undefined;
  }

  #ownStatement(sql: string): PreparedStatement {
    return cached(this.#own, sql, () => this.database.prepare(sql));
  }

  /**
   * @param isKept false for EXPLAIN: SQLite would read the names of its tables from the schema in which it was compiled, which may be gone.
   * That ends the process.
   */
  #find(sql: string, isKept: boolean): Prepared {
    this.#insertsInto = new Set();
    const prepare = (): Prepared => ({
      statement: this.database.prepare(sql),
      insertsInto: this.#insertsInto,
    });
    const prepared = isKept ? cached(this.#prepared, sql, prepare) : prepare();
    // SQLite may compile the statement again, and then reports the tables again.
    this.#insertsInto = prepared.insertsInto;
    return prepared;
  }
}

const noRows = { ok: true, columns: [], rows: [], rowsAffected: 0, lastInsertRowid: null } as const;

const tableIsFull = (table: string): SqlResult => ({
  ok: false,
  error: `${table} has a row with the largest number there is, ${largestRowId}`,
});

function rowsOf<Row>(statement: PreparedStatement, values: readonly SqlValue[] = []): Row[] {
  const rows = statement.all(values);
  const { columns } = statement;
  return rows.map((row) => Object.fromEntries(row.map((value, i) => [columns[i], plainValue(value)])) as Row);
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

/** SQLite has no booleans: they are 1 and 0. The library would cut a text at its first character 0. */
export function bound(value: SqlValue): SqlValue {
  if (typeof value === 'boolean') return Number(value);
  if (typeof value === 'string' && value.includes('\0'))
    throw new Error('a text cannot hold the character 0: give it as bytes');
  return value;
}

/** Null for a statement that has inserted nothing. */
function idOf(id: number | bigint): number | bigint | null {
  return Number(id) === 0 ? null : (plainValue(id) as number | bigint);
}
