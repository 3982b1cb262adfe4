/**
 * Statements and transactions without scripts, in a cluster that has not reached command version 3. A
 * transaction is one of `manager.transactions` on the main database, with two-phase commit. Results lose the difference between INTEGER and
 * REAL.
 */
import { ClusterError } from '@cluster/core';
import type { SqlValue, Statement, StatementResult, Transaction } from '@cluster/transactions';
import { noRows, type SqlSuccess } from '../../results.ts';
import type { Step } from '../../script.ts';
import { outdated } from '../../errors.ts';
import { numbered } from '../clients/bind.ts';
import type { ClusterAccess, ReadConsistency, SqlCluster } from '../clients/cluster.ts';
import { SqliteError } from '../clients/sqlite-error.ts';
import {
  isRead,
  isWrite,
  type OpenTransaction,
  type TransactionOptions,
} from '../clients/open-transaction.ts';
import { typedValue } from '../sqlite/rows.ts';
import { quotedName } from '../sqlite/row-ids.ts';
import { TransactionQueue } from './transaction-queue.ts';

const queues = new WeakMap<SqlCluster, TransactionQueue>();
const savepointSql = { savepoint: 'SAVEPOINT', release: 'RELEASE', rollback: 'ROLLBACK TO' } as const;

/** Runs a statement in autocommit mode. */
export async function runAlone(
  access: ClusterAccess,
  step: Step,
  checksKeys: boolean,
  consistency: ReadConsistency,
): Promise<SqlSuccess> {
  if (step.kind !== 'sql') throw outdated();
  const settings =
    checksKeys || isRead(step) ? '' : 'PRAGMA foreign_keys = OFF; PRAGMA foreign_key_check = OFF;\n';
  const result = await access.query(settings + step.sql, { params: step.params, consistency });
  return typed(access, step.sql, result);
}

export async function beginEmulated(
  access: ClusterAccess,
  isImmediate: boolean,
  { client, foreignKeys, timeoutMs }: TransactionOptions,
): Promise<OpenTransaction> {
  const { cluster } = access;
  if (foreignKeys !== 'on') return new Rebuild(access);
  const queue = queues.get(cluster) ?? new TransactionQueue(access.ports.backgroundClock);
  queues.set(cluster, queue);
  const leaveQueue = isImmediate ? await queue.enter(client) : null;
  try {
    const transaction = await cluster.transactions.begin({ timeoutMs });
    if (leaveQueue !== null) await takeLock(transaction);
    return new TwoPhaseTransaction(access, transaction, () => queue.enter(client), leaveQueue);
  } catch (error) {
    leaveQueue?.();
    throw error;
  }
}

async function typed(access: ClusterAccess, sql: string, result: StatementResult): Promise<SqlSuccess> {
  const { columns, rowsAffected, lastInsertRowid } = result;
  const known = columns.length === 0 ? [] : await access.columnsOf(sql);
  const types = columns.map((name, at) => (known[at]?.name === name ? known[at].type : null));
  const rows = result.rows.map((row) => row.map((value, at) => typedValue(value, types[at])));
  return { ok: true, columns, types, rows, rowsAffected, lastInsertRowid };
}

/** Makes all other writers of the cluster wait. Nodes of 0.2 reject that, and then transactions of several nodes may conflict. */
async function takeLock(transaction: Transaction): Promise<void> {
  try {
    await transaction.query('BEGIN IMMEDIATE');
  } catch (error) {
    if (ClusterError.is(error) && error.fault === 'caller') return;
    await transaction.abort('it did not get the database lock');
    throw error;
  }
}

class TwoPhaseTransaction implements OpenTransaction {
  isOpen = true;
  readonly #access: ClusterAccess;
  readonly #transaction: Transaction;
  readonly #enterQueue: () => Promise<() => void>;
  #leaveQueue: (() => void) | null;
  #hasWritten = false;

  constructor(
    access: ClusterAccess,
    transaction: Transaction,
    enterQueue: () => Promise<() => void>,
    leaveQueue: (() => void) | null,
  ) {
    this.#access = access;
    this.#transaction = transaction;
    this.#enterQueue = enterQueue;
    this.#leaveQueue = leaveQueue;
  }

  async run(step: Step): Promise<SqlSuccess> {
    if (step.kind === 'pragma') {
      if (isWrite(step)) throw needsScripts(`PRAGMA ${step.name} in a transaction`);
      return noRows;
    }
    if (step.kind !== 'sql') {
      await this.#transaction.query(`${savepointSql[step.kind]} ${quotedName(step.name)}`);
      return noRows;
    }
    if (!isRead(step)) {
      if (this.#leaveQueue === null) {
        this.#leaveQueue = await this.#enterQueue();
        await takeLock(this.#transaction);
      }
      this.#hasWritten = true;
    }
    return typed(this.#access, step.sql, await this.#transaction.query(step.sql, { params: step.params }));
  }

  async commit(): Promise<void> {
    // Each query has seen the same data as the earlier ones, so there is nothing to commit.
    if (!this.#hasWritten) return this.rollback();
    this.isOpen = false;
    try {
      await this.#transaction.commit();
    } finally {
      this.#leaveQueue?.();
    }
  }

  async rollback(): Promise<void> {
    this.isOpen = false;
    await this.#transaction.abort('the client rolled it back');
    this.#leaveQueue?.();
  }

  abandon(): void {
    void this.rollback();
  }
}

/**
 * A transaction with foreign keys off, as migration tools use it to rebuild a table. Its writes are buffered and have empty results. They
 * run as one SQL string at the commit.
 */
class Rebuild implements OpenTransaction {
  isOpen = true;
  readonly #access: ClusterAccess;
  readonly #statements: Statement[] = [];
  #hasReadData = false;

  constructor(access: ClusterAccess) {
    this.#access = access;
  }

  async run(step: Step): Promise<SqlSuccess> {
    if (step.kind === 'pragma' && !isWrite(step)) return noRows;
    if (step.kind !== 'sql') throw needsScripts('this statement with foreign keys off');
    const readsData = isRead(step) && !/\bFROM\s+(?:pragma_|sqlite_)/i.test(step.sql);
    this.#hasReadData ||= readsData;
    // Its reads are not isolated, and do not see its writes.
    if (this.#hasReadData && (this.#statements.length > 0 || !isRead(step)))
      throw needsScripts('a transaction that reads and writes with foreign keys off');
    if (isRead(step)) return runAlone(this.#access, step, true, 'linearizable');
    this.#statements.push(step);
    return noRows;
  }

  async commit(): Promise<void> {
    this.isOpen = false;
    if (this.#statements.length === 0) return;
    const params: SqlValue[] = [];
    const texts = this.#statements.map((statement) => {
      const { sql, params: own } = numbered(statement.sql, { args: statement.params }, params.length + 1);
      params.push(...own);
      // A trailing comment would hide the semicolon.
      return `${sql}\n;`;
    });
    await this.#access.query(`PRAGMA foreign_keys = OFF;\n${texts.join('\n')}`, { params });
  }

  async rollback(): Promise<void> {
    this.abandon();
  }

  abandon(): void {
    this.isOpen = false;
  }
}

const needsScripts = (what: string): SqliteError =>
  new SqliteError('SQLITE_ERROR', `${what} needs command version 3 on all nodes`);
