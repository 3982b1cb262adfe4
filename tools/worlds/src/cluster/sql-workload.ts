/** The SQL operations of clients. Each appends unique elements to lists and reads them, and records what it saw in the history. */
import { ClusterError, type Prng } from '@cluster/core';
import type { SqlValue } from '@cluster/manager';
import { libsqlClient } from '@cluster/sql';
import type { History, Lists, Pending } from './history.ts';
import { pick } from './mix.ts';
import type { DatabaseName, Manager } from './node-process.ts';

export const createTable = 'CREATE TABLE IF NOT EXISTS lists (key INTEGER, element TEXT)';
/** Begins every element, so that a disk fault can find one in a database file. */
export const elementPrefix = 'el-';

const appendSql = 'INSERT INTO lists VALUES (?, ?)';
const readSql = 'SELECT element FROM lists WHERE key = ? ORDER BY rowid';
const keysPerDatabase = 3;

const keysOf = ({ group }: DatabaseName): number[] =>
  Array.from({ length: keysPerDatabase }, (_, at) => 10 * group + at);

type Rows = readonly ArrayLike<unknown>[];
type Execute = (
  sql: string,
  params: (number | string)[],
  database: DatabaseName,
) => Promise<{ readonly rows: Rows }>;

const codeOf = (error: unknown): unknown => (error as { readonly code?: unknown }).code;

export interface SqlOperation {
  readonly manager: Manager;
  readonly prng: Prng;
  readonly history: History;
  /** Unique in the run. */
  readonly id: string;
  /** The main database first. */
  readonly databases: readonly DatabaseName[];
  /** The client's pause between two statements. */
  readonly think: () => Promise<void>;
}

async function runStep(
  { prng }: SqlOperation,
  { id, steps }: Pending,
  database: DatabaseName,
  appends: boolean,
  execute: Execute,
): Promise<void> {
  const key = pick(prng, keysOf(database));
  if (appends) {
    const element = `${elementPrefix}${id}.${steps.length}`;
    steps.push(['append', key, element]);
    await execute(appendSql, [key, element], database);
  } else {
    const { rows } = await execute(readSql, [key], database);
    steps.push(['read', key, rows.map((row) => String(row[0]))]);
  }
}

/** A single write or a linearizable read. */
export async function statement(operation: SqlOperation, appends: boolean): Promise<void> {
  const { databases, history, id, manager } = operation;
  const pending = history.begin(id);
  try {
    await runStep(operation, pending, databases[0] as DatabaseName, appends, (sql, params) =>
      manager.query(sql, { params, consistency: 'linearizable' }),
    );
    history.end(pending, 'ok');
  } catch (error) {
    if (ClusterError.is(error) && error.retry === 'safe') history.end(pending, 'fail');
    throw error;
  }
}

/** An interactive transaction of the libSQL client, which commits or rolls back. */
export async function interactive(operation: SqlOperation): Promise<void> {
  const { databases, history, id, manager, prng, think } = operation;
  const pending = history.begin(id);
  let isCommitting = false;
  try {
    const transaction = await libsqlClient(manager).transaction(pick(prng, ['write', 'deferred'] as const));
    try {
      for (let left = prng.between(1, 3); left > 0; left--) {
        await runStep(operation, pending, databases[0] as DatabaseName, prng.chance(0.5), (sql, args) =>
          transaction.execute({ sql, args }),
        );
        await think();
      }
    } catch (error) {
      await transaction.rollback().catch(() => undefined);
      throw error;
    }
    isCommitting = prng.chance(0.7);
    await (isCommitting ? transaction.commit() : transaction.rollback());
    if (isCommitting) history.end(pending, 'ok');
    else history.rolledBack(pending);
  } catch (error) {
    if (!isCommitting || codeOf(error) === 'SQLITE_BUSY') history.end(pending, 'fail');
    throw error;
  }
}

/** A transaction over all databases, by two-phase commit. */
export async function distributed(operation: SqlOperation): Promise<void> {
  const { databases, history, id, manager, prng, think } = operation;
  const pending = history.begin(id);
  let isCommitting = false;
  try {
    const transaction = await manager.transactions.begin();
    try {
      for (const database of [...databases, pick(prng, databases)]) {
        await runStep(operation, pending, database, prng.chance(0.7), (sql, params, { name }) =>
          transaction.query(sql, { params, participant: name }),
        );
        await think();
      }
    } catch (error) {
      await transaction.abort().catch(() => undefined);
      throw error;
    }
    isCommitting = true;
    await transaction.commit();
    history.end(pending, 'ok');
  } catch (error) {
    if (!isCommitting || codeOf(error) === 'MANAGER_TRANSACTION_REFUSED') history.end(pending, 'fail');
    throw error;
  }
}

/** All lists of one database, by a linearizable read of the node's own replica. */
export async function scan(manager: Manager, database: DatabaseName): Promise<Lists> {
  const { rows } = await manager.read('SELECT key, element FROM lists ORDER BY rowid', {
    group: database.group,
  });
  const listOf = (key: SqlValue): string[] =>
    rows.flatMap(([at, element]) => (at === key ? String(element) : []));
  return new Map(keysOf(database).map((key) => [key, listOf(key)]));
}
