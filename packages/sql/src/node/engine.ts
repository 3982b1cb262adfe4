/**
 * The copy of the database on one replica. It executes SQL in the order of the log. The applied index and the results for clients are
 * written in the same transaction, so that after a crash either all three are there or none, and the log continues where the data is.
 */
import { mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { ClusterError, packPlain, unpackPlain } from '@cluster/core/thread';
import type { Statement as StatementWithValues } from '@cluster/transactions';
import { applyTransactionEntry, type Holder } from '@cluster/transactions/thread';
import {
  checkRules,
  type CopyMark,
  type SingleCommand,
  type TransactionCommand,
  type Write,
} from '../commands.ts';
import type { SqlResult } from '../results.ts';
import { savepointCommand } from '../savepoints.ts';
import { isPacked, packResult, packResults } from '../packed.ts';
import { checkCount, parseStatements, type Statement } from '../statements.ts';
import { type Batch, type Part, partsOf } from './batch-parts.ts';
import { foreignKeyViolations, newViolation } from './foreign-key-check.ts';
import { Connection } from './connection.ts';
import { DivergenceCheck, divergenceCheckSchema } from './divergence-check.ts';
import { DiskSpace } from './disk-space.ts';
import { DeterministicFunctions } from './deterministic-functions.ts';
import { full, isNodeFailure } from './node-failures.ts';
import { withoutInternalTables } from './internal-tables.ts';
import { WalFile } from './wal-file.ts';

type Entry = Batch['entries'][number];
type SessionChange = Batch['sessions'][number];

export interface SessionRow {
  readonly clientId: number;
  readonly lastIndex: number;
  readonly owner: string;
  readonly results: readonly { readonly sequence: number; readonly result: Uint8Array }[];
}

/** How the writing thread applies the log. */
export interface ApplyOptions {
  /** Entries that are not applied. */
  readonly skipEntries: readonly number[];
  /** Tells the main thread which entry is being applied, also while a statement runs: 8 bytes. */
  readonly currentEntry: SharedArrayBuffer;
}

/** The result of a batch. */
export interface Applied {
  readonly results: readonly Uint8Array[];
  /** The block in which the copy of the node that accepted a write was found to differ; null: there is no difference. */
  readonly differsIn: number | null;
  readonly mark: CopyMark | null;
  /** The highest rules of all commands that this copy has applied. */
  readonly rules: number;
}

/** The result of statements of a transaction that is not committed yet. */
export interface Rehearsed {
  readonly results: readonly SqlResult[];
  /** Whether the next statements can follow. */
  readonly isOpen: boolean;
}

// Results kept per client, as many as the log's own window of a session.
const sessionWindow = 256;
/** Older results are removed so many at once. */
const resultsRemoved = 32;
/** Largest result of a write, which every replica stores for repetitions. */
const resultBytesMax = 1024 * 1024;
const parsedMax = 1024;
const longText = 16 * 1024;

const schema = `
  CREATE TABLE IF NOT EXISTS _cluster_meta (key TEXT PRIMARY KEY, value INTEGER NOT NULL) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS _cluster_sessions (
    client_id INTEGER PRIMARY KEY, last_index INTEGER NOT NULL, owner TEXT NOT NULL
  );
  CREATE TABLE IF NOT EXISTS _cluster_holder (one INTEGER PRIMARY KEY CHECK (one = 1), holder BLOB NOT NULL);
  CREATE TABLE IF NOT EXISTS _cluster_results (
    client_id INTEGER NOT NULL, sequence INTEGER NOT NULL, result BLOB NOT NULL, PRIMARY KEY (client_id, sequence)
  ) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS _cluster_none (id INTEGER PRIMARY KEY);
  ${divergenceCheckSchema}`;

/** The transaction that holds the data, and the rules by which its statements are applied. */
type RuledHolder = Holder & Pick<TransactionCommand, 'rules'>;

/**
 * Releases without rules insert into this table at their start and after each batch, and newer ones update it. So they refuse data that was
 * written by rules that they do not know.
 */
const refuseOlderReleases = `
  CREATE TRIGGER IF NOT EXISTS _cluster_rules BEFORE INSERT ON _cluster_copy
  BEGIN SELECT RAISE(ABORT, 'the data was written by a newer release of @cluster/sql: install that here'); END`;

const skipped: SqlResult = { ok: false, error: 'the operator has skipped this entry of the log' };

/** Thrown when a statement has ended the transaction of its whole batch, e.g. by `INSERT OR ROLLBACK`. */
class TransactionEnded extends Error {
  readonly result: SqlResult;

  constructor(result: SqlResult) {
    super('a statement has ended the transaction');
    this.result = result;
  }
}

/** One copy of the database, which executes the writes of the log. */
export class SqlEngine {
  readonly #connection: Connection;
  readonly #functions: DeterministicFunctions;
  readonly #divergence: DivergenceCheck;
  readonly #wal: WalFile;
  readonly #disk: DiskSpace;
  readonly #parsed = new Map<string, readonly Statement[]>();
  /** The prepared transaction that holds all data. */
  #holder: RuledHolder | null;
  #rules: number;
  /** Parts of a batch that failed later, by their last index. The batch comes again, and these are not applied twice. */
  readonly #appliedParts = new Map<number, Applied>();
  /** The statements of the transaction that is rehearsed and still open. Null: there is none. */
  #rehearsed: Write[] | null = null;
  readonly #skipped: ReadonlySet<number>;
  readonly #currentEntry: Float64Array;
  /** Results are removed up to this sequence, by client. */
  readonly #removedUpTo = new Map<number, number>();

  /** @throws Error for data that a newer release has written */
  constructor(
    path: string,
    { skipEntries, currentEntry }: ApplyOptions = { skipEntries: [], currentEntry: new SharedArrayBuffer(8) },
  ) {
    this.#skipped = new Set(skipEntries);
    this.#currentEntry = new Float64Array(currentEntry);
    mkdirSync(dirname(path), { recursive: true });
    this.#connection = new Connection(path, 'write');
    this.#wal = new WalFile(this.#connection.database, path);
    this.#disk = new DiskSpace(dirname(path));
    this.#connection.database.exec(schema);
    this.#rules = this.#storedRules;
    checkRules(this.#rules);
    this.#functions = new DeterministicFunctions(this.#connection.database);
    this.#divergence = new DivergenceCheck(this.#connection, this.#appliedIndex);
    this.#holder = this.#storedHolder();
  }

  get holder(): Holder | null {
    return this.#holder;
  }

  /** The latest checksum of this copy; see {@link CopyMark}. */
  get mark(): CopyMark | null {
    return this.#divergence.newest;
  }

  restore(): {
    readonly appliedIndex: number;
    readonly sessions: readonly SessionRow[];
    readonly rules: number;
  } {
    const sessions = this.#connection.all<{ client_id: number; last_index: number; owner: string }>(
      'SELECT client_id, last_index, owner FROM _cluster_sessions',
    );
    return {
      appliedIndex: this.#appliedIndex,
      rules: this.#rules,
      sessions: sessions.map(({ client_id: clientId, last_index: lastIndex, owner }) => ({
        clientId,
        lastIndex,
        owner,
        results: this.#connection.all<{ sequence: number; result: Uint8Array }>(
          'SELECT sequence, result FROM _cluster_results WHERE client_id = ? ORDER BY sequence',
          clientId,
        ),
      })),
    };
  }

  /** The entries up to this one have nothing for the database, such as changes of the members. */
  skipTo(index: number): void {
    this.#endRehearsal();
    this.#setAppliedIndex(index);
  }

  /** Executes a batch of the log; one result per entry. */
  apply(batch: Batch): Applied {
    this.#endRehearsal();
    let applied: Applied | undefined;
    for (const part of partsOf(batch)) {
      const next =
        this.#appliedParts.get(part.lastIndex) ??
        this.#connection.withSettings(part.settings, () => this.#applyDespiteFaults(part));
      this.#appliedParts.set(part.lastIndex, next);
      applied = {
        ...next,
        results: applied === undefined ? next.results : [...applied.results, ...next.results],
        differsIn: next.differsIn ?? applied?.differsIn ?? null,
      };
    }
    this.#appliedParts.clear();
    this.#wal.shorten();
    return applied as Applied;
  }

  /**
   * If the memory or the files of this node seem to have failed, does the work again in memory. That needs no further file, and finds out
   * whether the fault is that of a statement.
   * @throws Error for a fault of this node
   */
  #applyDespiteFaults(part: Part): Applied {
    if (this.#disk.isTooLarge(part.lastIndex)) throw new Error(full);
    try {
      return this.#apply(part);
    } catch (error) {
      if (!isNodeFailure(error)) throw error;
      if (this.#hasFilledDisk(error)) {
        this.#disk.noteTooLarge(part.lastIndex);
        throw error;
      }
      return this.#connection.inMemory(() => this.#apply(part));
    }
  }

  /** Gives back what the undone work has taken, if it has failed because the disk was full. */
  #hasFilledDisk(error: unknown): boolean {
    const isFull = this.#disk.isCauseOf(error);
    if (isFull) this.#wal.cutOffUndone();
    return isFull;
  }

  /** Executes a part of a batch in one transaction. */
  #apply(part: Part): Applied {
    /** Results of commands that end the transaction whenever they are executed, by their place among all commands. */
    const endings = new Map<number, SqlResult>();
    for (;;) {
      const applied = this.#tryApply(part, endings);
      if ('results' in applied) return applied;
      endings.set(applied.at, applied.result);
    }
  }

  /**
   * Runs statements of a transaction that is never committed here. It stays open until the next call for something else, so that further
   * statements need not repeat the earlier ones.
   * @param isNext whether they follow those of the last call
   * @returns one result each, up to the first that failed
   */
  rehearse(statements: readonly Write[], rules: number, isNext = false): Rehearsed {
    if (!isNext) this.#endRehearsal();
    this.#connection.rules = rules;
    const earlier = this.#rehearsed ?? [];
    try {
      return this.#rehearse(statements);
    } catch (error) {
      if (!isNodeFailure(error)) throw error;
      this.#endRehearsal();
      if (this.#hasFilledDisk(error)) throw error;
      return this.#connection.inMemory(() => {
        const { results } = this.#rehearse([...earlier, ...statements]);
        this.#endRehearsal();
        return { results: results.slice(earlier.length), isOpen: false };
      });
    }
  }

  #rehearse(statements: readonly Write[]): Rehearsed {
    const { database } = this.#connection;
    if (this.#rehearsed === null) this.#connection.begin();
    this.#rehearsed ??= [];
    const results: SqlResult[] = [];
    for (const statement of statements) {
      const result = this.#rehearseOne(statement);
      results.push(result);
      if (!result.ok) break;
      this.#rehearsed.push(statement);
    }
    // `INSERT OR ROLLBACK` ends the transaction.
    if (!database.isTransaction) this.#endRehearsal();
    return { results, isOpen: database.isTransaction };
  }

  /** A statement that fails leaves no changes behind. */
  #rehearseOne(statement: Write): SqlResult {
    const { sql, params, atMs, seed = 0 } = statement;
    if (savepointCommand(sql) !== null)
      return this.#connection.asUser(null, () => {
        this.#connection.database.exec(sql);
        return { ok: true, columns: [], rows: [], rowsAffected: 0, lastInsertRowid: null };
      });
    if (atMs === undefined) this.#functions.clear();
    else this.#functions.set(atMs, seed);
    this.#connection.run('SAVEPOINT _cluster_statement');
    const result = this.#executeText({ sql, params }, 'query');
    if (!this.#connection.database.isTransaction) return result;
    if (!result.ok) this.#connection.run('ROLLBACK TO _cluster_statement');
    this.#connection.run('RELEASE _cluster_statement');
    this.#connection.refreshPlans();
    return result;
  }

  #endRehearsal(): void {
    if (this.#rehearsed === null) return;
    this.#rehearsed = null;
    this.#connection.rollback();
  }

  close(): void {
    this.#endRehearsal();
    this.#connection.close();
    this.#functions.close();
  }

  #tryApply(
    part: Part,
    endings: ReadonlyMap<number, SqlResult>,
  ): Applied | { readonly at: number; readonly result: SqlResult } {
    this.#connection.begin();
    let at = 0;
    try {
      let differsIn: number | null = null;
      const perform = (index: number, command: SingleCommand | null): SqlResult => {
        at++;
        if (
          command !== null &&
          'copy' in command &&
          command.copy !== undefined &&
          !this.#divergence.agrees(command.copy)
        )
          differsIn = command.copy.block;
        this.#raiseRules(command?.rules ?? 0);
        return this.#skipped.has(index) ? skipped : (endings.get(at) ?? this.#perform(command));
      };
      for (const change of part.sessions) this.#changeSession(change);
      const results = part.entries.map(({ entry, command }) => {
        const { index } = entry;
        this.#currentEntry[0] = index;
        this.#divergence.reach(index);
        const bytes =
          command !== null && 'writes' in command
            ? packResults(command.writes.map((write) => perform(index, write)))
            : (isPacked(entry.command) ? packResult : packPlain)(perform(index, command));
        this.#divergence.count(bytes);
        this.#keepResult(entry, bytes);
        return bytes;
      });
      this.#divergence.store();
      this.#setAppliedIndex(part.lastIndex);
      this.#connection.run('COMMIT');
      return { results, differsIn, mark: this.#divergence.newest, rules: this.#rules };
    } catch (error) {
      this.#connection.rollback();
      this.#holder = this.#storedHolder();
      this.#rules = this.#storedRules;
      this.#divergence.restore();
      if (error instanceof TransactionEnded) return { at, result: error.result };
      throw error;
    }
  }

  #setAppliedIndex(index: number): void {
    this.#connection.run("INSERT OR REPLACE INTO _cluster_meta VALUES ('applied', ?)", index);
  }

  get #appliedIndex(): number {
    return this.#meta('applied');
  }

  get #storedRules(): number {
    return this.#meta('rules');
  }

  #meta(key: string): number {
    const sql = 'SELECT value FROM _cluster_meta WHERE key = ?';
    return this.#connection.all<{ value: number }>(sql, key)[0]?.value ?? 0;
  }

  #raiseRules(rules: number): void {
    if (rules <= this.#rules) return;
    this.#rules = rules;
    this.#connection.run("INSERT OR REPLACE INTO _cluster_meta VALUES ('rules', ?)", rules);
    this.#connection.database.exec(refuseOlderReleases);
  }

  #keepResult({ index, session }: Entry, bytes: Uint8Array): void {
    if (session === null) return;
    const { clientId, sequence } = session;
    this.#connection.run('UPDATE _cluster_sessions SET last_index = ? WHERE client_id = ?', index, clientId);
    this.#connection.run(
      'INSERT OR REPLACE INTO _cluster_results VALUES (?, ?, ?)',
      clientId,
      sequence,
      bytes,
    );
    const floor = sequence - sessionWindow;
    if (floor < (this.#removedUpTo.get(clientId) ?? 0) + resultsRemoved) return;
    this.#removedUpTo.set(clientId, floor);
    this.#connection.run(
      'DELETE FROM _cluster_results WHERE client_id = ? AND sequence <= ?',
      clientId,
      floor,
    );
  }

  #perform(command: SingleCommand | null): SqlResult {
    if (command === null) return { ok: false, error: 'the command is no statement of SQL' };
    if ('transaction' in command) {
      const { rules = 0 } = command.transaction.kind === 'finish' ? (this.#holder ?? {}) : command;
      applyTransactionEntry(
        {
          holder: () => this.#holder,
          setHolder: (holder) => this.#setHolder(holder && { ...holder, rules }),
          execute: (statement) => void this.#executeWhole({ ...statement, rules }),
        },
        command.transaction,
      );
      return { ok: true, columns: [], rows: [], rowsAffected: 0, lastInsertRowid: null };
    }
    if (this.#holder !== null)
      return { ok: false, error: `transaction ${this.#holder.id} holds the data`, held: true };
    return this.#executeWhole(command);
  }

  /** A write that fails leaves no changes behind. The failure is a result like any other. */
  #executeWhole(write: Write): SqlResult {
    const { database } = this.#connection;
    this.#connection.rules = write.rules ?? 0;
    const setMoment = (): void => {
      if (write.atMs === undefined) this.#functions.clear();
      else this.#functions.set(write.atMs, write.seed ?? 0);
    };
    setMoment();
    const inserted = this.#insertOne(write);
    if (inserted !== null) {
      if (!inserted.ok && !database.isTransaction) throw new TransactionEnded(inserted);
      return inserted;
    }
    const execute = (): SqlResult => {
      setMoment();
      return this.#connection.checksKeysAtEnd ? this.#executeWithoutKeys(write) : this.#executeText(write);
    };
    this.#connection.run('SAVEPOINT entry');
    let result = this.#connection.isInMemory ? this.#connection.forErrors(execute) : execute();
    if (this.#connection.isInMemory && result.ok) {
      this.#connection.run('ROLLBACK TO entry');
      this.#connection.refreshPlans();
      result = execute();
    }
    if (!database.isTransaction) throw new TransactionEnded(result);
    if (!result.ok) this.#connection.run('ROLLBACK TO entry');
    this.#connection.run('RELEASE entry');
    this.#connection.refreshPlans();
    return result;
  }

  /** Null: the write is another one, or its text comes for the first time. */
  #insertOne({ sql, params }: Write): SqlResult | null {
    const [statement, ...others] = this.#parsed.get(sql) ?? [];
    if (statement === undefined || others.length > 0 || statement.paramCount !== params.length) return null;
    return this.#connection.insertOne(statement.sql, params);
  }

  /** Foreign keys are off, and are checked at the end. */
  #executeWithoutKeys(write: Write): SqlResult {
    const before = foreignKeyViolations(this.#connection);
    const result = this.#executeText(write);
    const error = result.ok ? newViolation(before, foreignKeyViolations(this.#connection)) : null;
    return error === null ? result : { ok: false, error };
  }

  /**
   * Executes all statements of a text. The result is that of the last one, with the number of rows that all have changed.
   * @param readsAs what a text may do that only reads. As a `query` it runs on this replica alone.
   */
  #executeText({ sql, params }: StatementWithValues, readsAs: 'query' | 'write' = 'write'): SqlResult {
    let result: SqlResult | null = null;
    let rowsAffected = 0;
    try {
      const statements = this.#parse(sql);
      checkCount(statements, params);
      const isQuery = readsAs === 'query' && statements.every(({ readOnly }) => readOnly);
      for (const statement of statements) {
        const values = params.slice(0, statement.paramCount);
        result = isQuery ? this.#query(statement, values) : this.#execute(statement, values);
        if (!result.ok) return result;
        rowsAffected += result.rowsAffected;
      }
    } catch (error) {
      if (!ClusterError.is(error)) throw error;
      return { ok: false, error: error.message.replace(/\.$/, '') };
    }
    return result?.ok === true ? { ...result, rowsAffected } : { ok: false, error: 'the text is empty' };
  }

  #query(statement: Statement, values: StatementWithValues['params']): SqlResult {
    const query = { ...statement, sql: withoutInternalTables(statement.sql) };
    return this.#connection.execute(query, values, resultBytesMax, 'query');
  }

  /** While a table is rebuilt, views and triggers refer to one that is missing. SQLite then refuses to give its name to the new one. */
  #execute(statement: Statement, values: StatementWithValues['params']): SqlResult {
    const execute = (): SqlResult => this.#connection.execute(statement, values, resultBytesMax);
    const result = execute();
    const isRebuild = this.#connection.checksKeysAtEnd && statement.verb === 'alter';
    if (result.ok || !isRebuild || !/^error in (view|trigger) .*no such table/.test(result.error))
      return result;
    return this.#connection.renamingPlainly(execute);
  }

  #parse(sql: string): readonly Statement[] {
    // Hardly any long text comes twice, and a thousand of them would fill the memory.
    if (sql.length > longText) return parseStatements(sql);
    let parsed = this.#parsed.get(sql);
    if (parsed === undefined) {
      if (this.#parsed.size >= parsedMax) this.#parsed.clear();
      parsed = parseStatements(sql);
      this.#parsed.set(sql, parsed);
    }
    return parsed;
  }

  #storedHolder(): RuledHolder | null {
    const [row] = this.#connection.all<{ holder: Uint8Array }>('SELECT holder FROM _cluster_holder');
    return row === undefined ? null : (unpackPlain(row.holder) as RuledHolder);
  }

  #setHolder(holder: RuledHolder | null): void {
    this.#holder = holder;
    if (holder === null) this.#connection.run('DELETE FROM _cluster_holder');
    else this.#connection.run('INSERT INTO _cluster_holder VALUES (1, ?)', packPlain(holder));
  }

  #changeSession({ type, clientId, index, owner = '' }: SessionChange): void {
    if (type === 'open') {
      this.#connection.run(
        'INSERT OR REPLACE INTO _cluster_sessions VALUES (?, ?, ?)',
        clientId,
        index,
        owner,
      );
      return;
    }
    this.#removedUpTo.delete(clientId);
    this.#connection.run('DELETE FROM _cluster_sessions WHERE client_id = ?', clientId);
    this.#connection.run('DELETE FROM _cluster_results WHERE client_id = ?', clientId);
  }
}
