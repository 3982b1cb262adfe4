/** The SQL operations of clients. Each appends unique elements to lists and reads them, and records what it saw in the history. */
import { ClusterError } from '@cluster/core';
import type { QueryOptions, SqlValue } from '@cluster/manager';
import { libsqlClient, type SqliteDatabase } from '@cluster/sql';
import { pendingMax } from '../deployment.ts';
import type { History, Lists, Pending } from '../history.ts';
import { invariants } from '../invariants.ts';
import type { Machine } from '../machine.ts';
import { pick } from '../mix.ts';
import { type DatabaseName, databaseOf, type Manager } from '../node-process.ts';
import { errorText } from '../result.ts';
import { codeOf, type NodeOperation, type Operation } from './operation.ts';

export const createTableSql = 'CREATE TABLE IF NOT EXISTS lists (key INTEGER, element TEXT)';
/** Begins every element, so that a disk fault can find one in a database file. */
export const elementPrefix = 'el-';

const appendSql = 'INSERT INTO lists VALUES (?, ?)';
/** Its plan does not bound its run time, so it gets a dry run. */
const recursiveAppendSql =
  'WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3) INSERT INTO lists SELECT ?, ? FROM n WHERE i = 3';
const readSql = 'SELECT element FROM lists WHERE key = ? ORDER BY rowid';
const scanSql = 'SELECT key, element FROM lists ORDER BY rowid';
const keysPerDatabase = 3;

const keysOf = ({ group }: DatabaseName): number[] =>
  Array.from({ length: keysPerDatabase }, (_, at) => 10 * group + at);

type Rows = readonly ArrayLike<unknown>[];
type Execute = (
  sql: string,
  params: (number | string)[],
  database: DatabaseName,
) => Promise<{ readonly rows: Rows }>;

/** An acknowledged write to the main database. */
export interface Appended {
  readonly key: number;
  readonly element: string;
  readonly index: number;
  readonly pending: Pending;
  /** The history of the cluster that has acknowledged it. */
  readonly history: History;
}

const mainOf = ({ deployment }: Operation): DatabaseName => deployment.databases[0] as DatabaseName;

/** The client's pause between two statements. */
const think = ({ prng, process }: Operation): Promise<void> => process.sleep(prng.exponential(2));

export const createTable = (manager: Manager, group: number): Promise<unknown> =>
  group === 0
    ? manager.query(createTableSql)
    : manager.propose(databaseOf(manager, group).encodeWrite(createTableSql, []), { group });

async function runStep(
  { prng }: Operation,
  { id, steps }: Pending,
  database: DatabaseName,
  appends: boolean,
  execute: Execute,
): Promise<void> {
  const key = pick(prng, keysOf(database));
  if (appends) {
    const element = `${elementPrefix}${id}.${steps.length}`;
    steps.push(['append', key, element]);
    await execute(prng.chance(0.05) ? recursiveAppendSql : appendSql, [key, element], database);
  } else {
    const { rows } = await execute(readSql, [key], database);
    steps.push(['read', key, rows.map((row) => String(row[0]))]);
  }
}

/** Records one statement on the main database. */
async function statement(operation: Operation, appends: boolean, execute: Execute): Promise<Pending> {
  const { history, id, process } = operation;
  const pending = history().begin(id);
  pending.isInFlight = () => process.isAlive;
  try {
    await runStep(operation, pending, mainOf(operation), appends, execute);
    history().end(pending, 'ok');
    return pending;
  } catch (error) {
    if (ClusterError.is(error) && error.retry === 'safe') history().end(pending, 'fail');
    throw error;
  } finally {
    pending.isInFlight = () => false;
  }
}

/** A single write. @param times how often it is sent. The options must then make it idempotent. */
export async function append(operation: Operation, options: QueryOptions = {}, times = 1): Promise<Appended> {
  const { api, deployment, history, id } = operation;
  let index = 0;
  const pending = await statement(operation, true, async (sql, params) => {
    const send = async (): Promise<void> => {
      const result = await api.query(`${sql} RETURNING element`, {
        ...deployment.nextPriority(),
        ...options,
        params,
      });
      if (result.rows.join() !== params[1])
        await deployment.fail(invariants.ownResult, `${id} got [${result.rows.join()}]`);
      index = result.index ?? 0;
    };
    const isIdempotent = options.session !== undefined || options.idempotencyKey !== undefined;
    for (let sent = 0; sent < times; sent++)
      await send().catch((error: unknown) => {
        // Such a write is safe to retry even if it was applied, so its error must not count as a definite failure.
        throw isIdempotent ? Object.assign(new Error(errorText(error)), { code: codeOf(error) }) : error;
      });
    return { rows: [] };
  });
  const [, key, element] = pending.steps[0] as readonly ['append', number, string];
  return { key, element, index, pending, history: history() };
}

/** More Low writes than a node admits, and then Critical ones. The history shows a displaced write that was applied all the same. */
export async function burst(operation: Operation): Promise<void> {
  const { deployment, id, process } = operation;
  const writes = (priority: 'Critical' | 'Low', length: number): Promise<unknown>[] =>
    Array.from({ length }, (_, at) =>
      append({ ...operation, id: `${id}.${priority}${at}` }, { priority }).catch((error: unknown) => {
        if (errorText(error).includes('displaced')) deployment.world.counters.add('displaced');
      }),
    );
  const low = writes('Low', pendingMax);
  await process.sleep(operation.prng.exponential(1));
  await Promise.all([...low, ...writes('Critical', pendingMax)]);
}

/** Reads and writes of one turn, with one priority. Some writes are cancelled, so that a retry has only a part of its batch. */
export async function batch(operation: Operation): Promise<void> {
  const { api, deployment, id, prng, process } = operation;
  const options = deployment.nextPriority();
  const cancellation = new AbortController();
  const timer = process.clock.setTimer(prng.exponential(300), () => cancellation.abort());
  const call = (_: unknown, at: number): Promise<unknown> => {
    const own = { ...operation, id: `${id}.${at}` };
    if (prng.chance(0.3))
      return statement(own, false, (sql, params) => api.query(sql, { ...options, params }));
    return append(own, prng.chance(0.2) ? { ...options, signal: cancellation.signal } : options);
  };
  await Promise.allSettled(Array.from({ length: prng.between(2, 8) }, call));
  timer.cancel();
  deployment.world.counters.add('batches');
}

/** A default read, which the history checks as linearizable. */
export const read = (operation: Operation): Promise<unknown> =>
  statement(operation, false, (sql, params) =>
    operation.api.query(sql, { ...operation.deployment.nextPriority(), params }),
  );

/** A read by `rows()`, which is linearizable too. */
export const stream = (operation: Operation): Promise<unknown> =>
  statement(operation, false, async (sql, params) => {
    const rows: (readonly SqlValue[])[] = [];
    for await (const row of operation.api.rows(sql, { ...operation.deployment.nextPriority(), params }))
      rows.push(row);
    return { rows };
  });

/** A read that may be stale, and so is not part of the history. */
export async function readList({ api }: Operation, key: number, options: QueryOptions): Promise<string[]> {
  const { rows } = await api.query(readSql, { ...options, params: [key] });
  return rows.map(([element]) => String(element));
}

/** `propose()` or `read()` on any database. */
export async function command(operation: NodeOperation, appends: boolean): Promise<void> {
  const { api, deployment, history, id, prng } = operation;
  const pending = history().begin(id);
  pending.mayRunInNextCluster = () => operation.process.isAlive;
  await runStep(
    operation,
    pending,
    pick(prng, deployment.databases),
    appends,
    async (sql, params, { group }) => {
      if (!appends) return api.read(sql, { params, group });
      const database = databaseOf(api, group);
      const { result } = await api.propose(database.encodeWrite(sql, params), { group });
      // This throws the statement's error.
      return database.decodeResult(result);
    },
  ).finally(() => (pending.mayRunInNextCluster = () => false));
  history().end(pending, 'ok');
}

/** On a node that outlives its cluster, a transaction may wait for the next one. Its first result binds it to the cluster that gave it. */
function beginTransaction({ history, id, process }: NodeOperation): Pending {
  const pending = history().begin(id);
  pending.mayRunInNextCluster = () => process.isAlive && pending.return === null;
  return pending;
}

/** An interactive transaction of the libSQL client, which commits or rolls back. */
export async function interactive(operation: NodeOperation): Promise<void> {
  const { api: manager, prng } = operation;
  const pending = beginTransaction(operation);
  let history = operation.history();
  let isCommitting = false;
  try {
    const transaction = await libsqlClient(manager).transaction(pick(prng, ['write', 'deferred'] as const));
    try {
      for (let left = prng.between(1, 3); left > 0; left--) {
        await runStep(operation, pending, mainOf(operation), prng.chance(0.5), (sql, args) =>
          transaction.execute({ sql, args }),
        );
        if (pending.mayRunInNextCluster !== undefined) history = operation.history();
        delete pending.mayRunInNextCluster;
        await think(operation);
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
export async function distributed(operation: NodeOperation): Promise<void> {
  const { api: manager, prng } = operation;
  const [{ databases }, history] = [operation.deployment, operation.history()];
  const pending = beginTransaction(operation);
  let isCommitting = false;
  try {
    const transaction = await manager.transactions.begin();
    try {
      for (const database of [...databases, pick(prng, databases)]) {
        await runStep(operation, pending, database, prng.chance(0.7), (sql, params, { name }) =>
          transaction.query(sql, { params, participant: name }),
        );
        delete pending.mayRunInNextCluster;
        await think(operation);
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
  return listsIn(await manager.read(scanSql, { group: database.group }), database);
}

/** All lists of one replica as it is, which needs no quorum. */
export async function scanReplica({ process }: Machine, database: DatabaseName): Promise<Lists> {
  const replica = process?.databases.get(database.group) as SqliteDatabase;
  return listsIn(await replica.read(scanSql), database);
}

function listsIn(
  { rows }: { readonly rows: readonly (readonly SqlValue[])[] },
  database: DatabaseName,
): Lists {
  const listOf = (key: SqlValue): string[] =>
    rows.flatMap(([at, element]) => (at === key ? String(element) : []));
  return new Map(keysOf(database).map((key) => [key, listOf(key)]));
}
