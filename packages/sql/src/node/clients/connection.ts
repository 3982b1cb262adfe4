/**
 * A connection, as programs for SQLite know it. It has a state: a transaction that is open, and settings.
 *
 * Each node has the data, and any node can serve a connection. A transaction is one of `manager.transactions` on the main database. A single
 * statement is a query of the manager.
 */
import { type Clients, ClusterError, refusalFor } from '@cluster/core';
import type {
  QueryResult,
  SqlParams,
  Statement,
  StatementResult,
  Transaction,
  TransactionManager,
} from '@cluster/transactions';
import { mainParticipant } from '@cluster/transactions/database';
import { sqlTokens } from '@cluster/transactions/thread';
import type { SqlColumn } from '../../results.ts';
import { savepointCommand } from '../../savepoints.ts';
import { splitStatements } from '../../split.ts';
import { parseStatements } from '../../statements.ts';
import { joined } from './bind.ts';
import { answerPragma } from './pragmas.ts';
import { SqliteError } from './sqlite-error.ts';
import { TransactionQueue } from './transaction-queue.ts';

/** What the clients need of a `ClusterNetworkManager`. */
export interface SqlCluster {
  query(sql: string, options?: { readonly params?: SqlParams }): Promise<QueryResult>;
  readonly transactions: Pick<TransactionManager, 'begin'>;
  /** What those may do that have a name. */
  readonly clients?: Clients | undefined;
  /** Runs work that takes the share of a client. */
  forClient?<T>(name: string, work: () => Promise<T>): Promise<T>;
  /** The database of this node, which knows the declared types of columns. */
  readonly database?: unknown;
}

/** The result of a statement, with the declared type of each column; null where a column has none, or it is not known. */
export interface SqlAnswer extends StatementResult {
  readonly types: readonly (string | null)[];
}

interface DescribingDatabase {
  columnsOf(sql: string): Promise<readonly SqlColumn[]>;
}

/** How a transaction begins: `immediate` waits until it may write, `reading` refuses to write. */
type BeginMode = 'deferred' | 'immediate' | 'reading';

/** A transaction that this connection has begun. */
interface OpenTransaction {
  run(statement: Statement): Promise<StatementResult>;
  commit(): Promise<void>;
  rollback(): Promise<void>;
}

/** Options of all that serves connections. */
export interface ConnectionOptions {
  /** How long a transaction may be open before it is rolled back, in milliseconds. Default 10,000. */
  readonly transactionMaxMs?: number;
}

const transactionDefaultMs = 10_000;

const nothing: StatementResult = { columns: [], rows: [], rowsAffected: 0, lastInsertRowid: null };

/** Programs at one node stand in one line, through whichever client. */
const lines = new WeakMap<SqlCluster, TransactionQueue>();

export class Connection {
  readonly #cluster: SqlCluster;
  readonly #line: TransactionQueue;
  readonly #transactionMaxMs: number;
  /** Whose connection it is; null: that of a program that may do everything. */
  readonly client: string | null;
  #transaction: OpenTransaction | null = null;
  /** Why the transaction is gone. Until the program ends it, its statements are refused: they must not run on their own. */
  #loss: SqliteError | null = null;
  /** The savepoint that began the transaction. Its release is the commit. */
  #outermost: string | null = null;
  #checksKeys = true;

  constructor(
    cluster: SqlCluster,
    { transactionMaxMs = transactionDefaultMs }: ConnectionOptions = {},
    client: string | null = null,
  ) {
    this.#cluster = cluster;
    this.client = client;
    this.#transactionMaxMs = transactionMaxMs;
    let line = lines.get(cluster);
    if (line === undefined) lines.set(cluster, (line = new TransactionQueue()));
    this.#line = line;
  }

  /** Whether a statement would be committed by itself. */
  get isAutocommit(): boolean {
    return this.#transaction === null && this.#loss === null;
  }

  /** Whether nothing of it would last beyond its end. */
  get isPlain(): boolean {
    return this.isAutocommit && this.#checksKeys;
  }

  /** @throws SqliteError */
  async execute(statement: Statement): Promise<SqlAnswer> {
    try {
      const result = await this.#execute(statement);
      return { types: await this.#typesOf(statement.sql, result), ...result };
    } catch (error) {
      throw SqliteError.from(error);
    }
  }

  /**
   * Runs the statements of a text one after the other, up to the first that fails. Those between `PRAGMA foreign_keys = OFF` and `ON` are a
   * transaction: tools build a table anew with them.
   * @throws SqliteError
   */
  async executeAll(text: string): Promise<void> {
    let isRebuild = false;
    const endRebuild = async (): Promise<void> => {
      if (isRebuild) await this.execute({ sql: 'COMMIT', params: [] });
      isRebuild = false;
    };
    try {
      for (const sql of splitStatements(text)) {
        const [verb] = firstWords(sql);
        if (verb === 'pragma') await endRebuild();
        else if (!this.#checksKeys && this.isAutocommit && verb !== 'begin') {
          await this.#begin('deferred');
          isRebuild = true;
        }
        await this.execute({ sql, params: [] });
      }
      await endRebuild();
    } catch (error) {
      if (isRebuild) await this.close();
      throw error;
    }
  }

  /** The columns that a statement returns; none where this node cannot tell them. */
  async columnsOf(sql: string): Promise<readonly SqlColumn[]> {
    this.#checkRight('read');
    const { database } = this.#cluster;
    return describes(database) ? database.columnsOf(sql) : [];
  }

  /** Rolls back what is open. */
  async close(): Promise<void> {
    const transaction = this.#transaction;
    this.#forget();
    await transaction?.rollback();
  }

  async #execute(statement: Statement): Promise<StatementResult> {
    const [first = '', ...others] = firstWords(statement.sql);
    switch (first) {
      case 'begin':
        await this.#begin(modeOf(others));
        return nothing;
      case 'commit':
      case 'end':
        await this.#commit();
        return nothing;
      case 'savepoint':
      case 'release':
      case 'rollback':
        if (savepointCommand(statement.sql) !== null) return this.#savepoint(statement);
        if (this.isAutocommit)
          throw new SqliteError('SQLITE_ERROR', 'cannot rollback - no transaction is active');
        await this.close();
        return nothing;
      case 'pragma':
        return this.#pragma(statement.sql);
      case '':
        // Tools send texts of nothing but a comment.
        return isEmpty(statement.sql) ? nothing : this.#run(statement);
      default:
        return this.#run(statement);
    }
  }

  async #run(statement: Statement): Promise<StatementResult> {
    if (this.#loss !== null) throw this.#loss;
    const isRead = savepointCommand(statement.sql) !== null || isQuery(statement);
    this.#checkRight(isRead ? 'read' : 'write');
    if (this.#transaction !== null) return this.#runIn(this.#transaction, statement);
    return this.#cluster.query(statement.sql, { params: statement.params });
  }

  /** @throws ClusterError `MANAGER_RIGHT_MISSING` */
  #checkRight(to: 'read' | 'write'): void {
    if (this.client === null) return;
    const refusal = refusalFor(this.#cluster.clients, this.client, { to, database: mainParticipant });
    if (refusal !== null) throw refusal;
  }

  async #runIn(transaction: OpenTransaction, statement: Statement): Promise<StatementResult> {
    try {
      return await transaction.run(statement);
    } catch (error) {
      const failure = SqliteError.from(error);
      // The cluster has ended the transaction.
      if (failure.code === 'SQLITE_BUSY' && this.#transaction === transaction) {
        await this.close();
        this.#loss = failure;
      }
      throw failure;
    }
  }

  async #begin(mode: BeginMode): Promise<void> {
    if (!this.isAutocommit)
      throw new SqliteError('SQLITE_ERROR', 'cannot start a transaction within a transaction');
    this.#transaction = this.#checksKeys ? await this.#beginInteractive(mode) : new Rebuild(this.#cluster);
  }

  async #beginInteractive(mode: BeginMode): Promise<OpenTransaction> {
    // Others wait for it, even if it writes nothing.
    if (mode === 'immediate') this.#checkRight('write');
    const leaveLine = mode === 'immediate' ? await this.#line.enter(this.client) : null;
    try {
      const transaction = await this.#cluster.transactions.begin({ timeoutMs: this.#transactionMaxMs });
      if (leaveLine !== null) await takeTurn(transaction);
      return new InteractiveTransaction(
        transaction,
        () => this.#line.enter(this.client),
        mode === 'reading',
        leaveLine,
      );
    } catch (error) {
      leaveLine?.();
      throw error;
    }
  }

  async #commit(): Promise<void> {
    const [transaction, loss] = [this.#transaction, this.#loss];
    this.#forget();
    if (loss !== null) throw loss;
    if (transaction === null)
      throw new SqliteError('SQLITE_ERROR', 'cannot commit - no transaction is active');
    await transaction.commit();
  }

  async #savepoint(statement: Statement): Promise<StatementResult> {
    const { type, name } = savepointCommand(statement.sql) ?? { type: 'savepoint', name: '' };
    if (this.isAutocommit && type === 'savepoint') {
      await this.#begin('deferred');
      this.#outermost = name;
    } else if (this.isAutocommit) throw new SqliteError('SQLITE_ERROR', `no such savepoint: ${name}`);
    if (type === 'release' && name === this.#outermost) {
      await this.#commit();
      return nothing;
    }
    return this.#run(statement);
  }

  #pragma(sql: string): Promise<StatementResult> | StatementResult {
    const answer = answerPragma(sql, this.#checksKeys);
    if ('query' in answer) return this.#run({ sql: answer.query, params: [] });
    // As in SQLite, this has no effect within a transaction.
    if (answer.checksKeys !== undefined && this.isAutocommit) this.#checksKeys = answer.checksKeys;
    return { ...nothing, ...answer.result };
  }

  #forget(): void {
    this.#transaction = null;
    this.#loss = null;
    this.#outermost = null;
  }

  async #typesOf(sql: string, { columns }: StatementResult): Promise<SqlAnswer['types']> {
    const known = columns.length === 0 ? [] : await this.columnsOf(sql);
    return columns.map((name, at) => (known[at]?.name === name ? known[at].type : null));
  }
}

/** Makes all other writers of the cluster wait. A node of an older release refuses that, and then transactions of several nodes may conflict. */
async function takeTurn(transaction: Transaction): Promise<void> {
  try {
    await transaction.query('BEGIN IMMEDIATE');
  } catch (error) {
    if (ClusterError.is(error) && error.fault === 'caller') return;
    await transaction.abort('it did not get its turn');
    throw error;
  }
}

/** A transaction of the cluster. */
class InteractiveTransaction implements OpenTransaction {
  readonly #transaction: Transaction;
  readonly #enterLine: () => Promise<() => void>;
  readonly #isReading: boolean;
  #leaveLine: (() => void) | null;
  #hasWritten = false;

  constructor(
    transaction: Transaction,
    enterLine: () => Promise<() => void>,
    isReading: boolean,
    leaveLine: (() => void) | null,
  ) {
    this.#transaction = transaction;
    this.#enterLine = enterLine;
    this.#isReading = isReading;
    this.#leaveLine = leaveLine;
  }

  async run(statement: Statement): Promise<StatementResult> {
    if (savepointCommand(statement.sql) === null && !isQuery(statement)) {
      if (this.#isReading)
        throw new SqliteError('SQLITE_READONLY', 'the transaction was begun for reading only');
      if (this.#leaveLine === null) {
        this.#leaveLine = await this.#enterLine();
        await takeTurn(this.#transaction);
      }
      this.#hasWritten = true;
    }
    return this.#transaction.query(statement.sql, { params: statement.params });
  }

  async commit(): Promise<void> {
    try {
      // Each query has seen the same data as those before it. So there is nothing left to agree on.
      if (this.#hasWritten) await this.#transaction.commit();
      else await this.#transaction.abort('it has changed nothing');
    } finally {
      this.#leaveLine?.();
    }
  }

  async rollback(): Promise<void> {
    await this.#transaction.abort('its program has rolled it back');
    this.#leaveLine?.();
  }
}

/**
 * A transaction in which foreign keys are off, as tools write it to rebuild a table. Its statements run together when it is committed, because they
 * need a setting of their own. Until then their results are empty.
 */
class Rebuild implements OpenTransaction {
  readonly #cluster: SqlCluster;
  readonly #statements: Statement[] = [];

  constructor(cluster: SqlCluster) {
    this.#cluster = cluster;
  }

  async run(statement: Statement): Promise<StatementResult> {
    if (savepointCommand(statement.sql) !== null)
      throw new SqliteError('SQLITE_ERROR', 'there are no savepoints while foreign keys are off');
    if (isQuery(statement)) return this.#cluster.query(statement.sql, { params: statement.params });
    this.#statements.push(statement);
    return nothing;
  }

  async commit(): Promise<void> {
    if (this.#statements.length === 0) return;
    const { sql, params } = joined(this.#statements);
    await this.#cluster.query(`PRAGMA foreign_keys = OFF;\n${sql}`, { params });
  }

  async rollback(): Promise<void> {
    this.#statements.length = 0;
  }
}

/** Up to four words, in lower case. */
function firstWords(sql: string): string[] {
  const words: string[] = [];
  for (const { kind, start, end } of sqlTokens(sql)) {
    if (kind !== 'word' || words.length === 4) break;
    words.push(sql.slice(start, end).toLowerCase());
  }
  return words;
}

function isEmpty(sql: string): boolean {
  for (const { start, end } of sqlTokens(sql)) if (sql.slice(start, end) !== ';') return false;
  return true;
}

function modeOf(words: readonly string[]): BeginMode {
  if (words.includes('readonly')) return 'reading';
  return words.some((word) => word === 'immediate' || word === 'exclusive') ? 'immediate' : 'deferred';
}

const isQuery = ({ sql }: Statement): boolean => parseStatements(sql).every(({ readOnly }) => readOnly);

const describes = (database: unknown): database is DescribingDatabase =>
  typeof (database as Partial<DescribingDatabase> | null | undefined)?.columnsOf === 'function';
