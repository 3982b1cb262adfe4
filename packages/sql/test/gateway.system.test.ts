// Interactive transactions at a node without a replica.
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import type { DatabaseChannel, DatabaseHost } from '@cluster/transactions/database';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { type LibsqlClient, libsqlClient, sqlite } from '../src/node.ts';
import { Connection } from '../src/node/clients/connection.ts';
import { localReplicas } from '../src/node/transactions/local-replica.ts';

const cluster = new TestCluster((dir) => ({ database: sqlite({ dir }), queryTimeoutMs: 30_000 }));
const voters = ['a', 'b', 'c'];
const patient = { transactionMaxMs: 60_000 };
let nodes: readonly ClusterNetworkManager[];
let gateway: ClusterNetworkManager;
let channel: DatabaseChannel;
let client: LibsqlClient;

beforeAll(async () => {
  await cluster.start(voters);
  gateway = await cluster.join('gateway');
  ({ nodes } = cluster);
  channel = localReplicas.get(gateway.database as object)?.host?.channel as DatabaseChannel;
  client = libsqlClient(gateway, patient);
});
afterAll(() => cluster.stop());
beforeEach(() =>
  client.executeMultiple('DROP TABLE IF EXISTS t; CREATE TABLE t (id INTEGER PRIMARY KEY, a UNIQUE)'),
);
afterEach(() => void vi.restoreAllMocks());

const values = async (): Promise<unknown[]> =>
  (await client.execute('SELECT a FROM t ORDER BY id')).rows.map((row) => row[0]);

it('has the types, counters, savepoints and errors of a local transaction, with foreign keys off', async () => {
  const connection = new Connection(gateway, patient);
  const run = async (sql: string): Promise<unknown> =>
    (await connection.execute({ sql, params: [] })).rows[0]?.[0];
  await connection.executeAll('PRAGMA foreign_keys = OFF; INSERT INTO t VALUES (7, 1); BEGIN');
  expect([await run('SELECT last_insert_rowid()'), await run('SELECT a * 2.0 FROM t')]).toEqual([7n, 2]);
  await connection.executeAll(
    'INSERT INTO t (a) VALUES (2); SAVEPOINT s; DELETE FROM t; ROLLBACK TO s; PRAGMA user_version = 5',
  );
  await expect(run('INSERT INTO t (a) VALUES (2)')).rejects.toMatchObject({
    extendedCode: 'SQLITE_CONSTRAINT_UNIQUE',
    constraint: { table: 't', columns: ['a'] },
  });
  await run('COMMIT');
  expect([await run('SELECT last_insert_rowid()'), await run('PRAGMA user_version'), await values()]).toEqual(
    [8n, 5n, [1, 2]],
  );
  await run('BEGIN');
  await expect(run('INSERT OR ROLLBACK INTO t (a) VALUES (3), (3)')).rejects.toThrow('UNIQUE');
  expect(connection.isAutocommit).toBe(true);
  expect(await connection.describe('SELECT id FROM t')).toEqual([{ name: 'id', type: 'INTEGER' }]);
  await expect(connection.describe('SELECT nothing_here FROM t')).rejects.toThrow('no such column');
});

const namesOf = async (connection: Connection, sql: string): Promise<string> =>
  (await connection.describe(sql)).map(({ name, type }) => `${name} ${type}`).join();

it.each([0, 3])('describes statements with the schema of their transaction, at node %i', async (at) => {
  const connection = new Connection(nodes[at] as ClusterNetworkManager, patient);
  await connection.executeAll('BEGIN; SELECT * FROM t');
  await client.execute('ALTER TABLE t ADD COLUMN later TEXT');
  expect(await namesOf(connection, 'SELECT * FROM t')).toBe('id INTEGER,a null');

  await connection.executeAll(
    'ROLLBACK; BEGIN; ALTER TABLE t DROP COLUMN later; CREATE TEMP TABLE u (b REAL)',
  );
  await connection.executeAll('SAVEPOINT s; ALTER TABLE t ADD COLUMN c BLOB');
  expect(await namesOf(connection, 'SELECT * FROM t, u')).toBe('id INTEGER,a null,c BLOB,b REAL');
  expect(await namesOf(connection, 'INSERT INTO t (a) VALUES (1) RETURNING c')).toMatch(/^c /);
  await connection.executeAll('ROLLBACK TO s');
  await expect(connection.describe('SELECT c FROM t')).rejects.toThrow('no such column: c');
  expect(
    await namesOf(connection, '/* libSQL */ ALTER TABLE t ALTER COLUMN id TO id INTEGER PRIMARY KEY'),
  ).toBe('');
  expect(await namesOf(connection, 'CREATE TABLE v (a); INSERT INTO v VALUES (1)')).toBe('');
  await connection.executeAll('INSERT INTO t (a) VALUES (2); DROP TABLE u; COMMIT');
  expect(await values()).toEqual([2]);
});

it('a node with a custom database refuses a libSQL connection, and sends nothing', async () => {
  const query = vi.fn<typeof gateway.query>();
  const custom = libsqlClient({ database: {}, query, transactions: gateway.transactions });
  await expect(custom.execute('DELETE FROM t')).rejects.toMatchObject({ code: 'SQL_NO_CONNECTION' });
  expect(query).not.toHaveBeenCalled();
});

it('a read transaction keeps its snapshot while others write', async () => {
  const reading = await client.transaction('read');
  await reading.execute('SELECT * FROM t');
  await client.execute('INSERT INTO t (a) VALUES (1)');
  expect((await reading.execute('SELECT * FROM t')).rows).toEqual([]);
  await reading.commit();
});

it('concurrent deferred transactions wait for each other, and no other connection sees their rows before the commit', async () => {
  const [first, second] = [await client.transaction('deferred'), await client.transaction('deferred')];
  await first.execute('INSERT INTO t VALUES (1, 1)');
  expect(await values()).toEqual([]);
  const waiting = second.execute('INSERT INTO t VALUES (2, 2)').then(() => second.commit());
  await first.commit();
  await waiting;
  const immediate = await client.transaction('write');
  expect((await immediate.execute('SELECT sum(a) FROM t')).rows[0]?.[0]).toBe(3);
  await immediate.rollback();
});

it("notifies its manager of a commit, which the gateway's next read must see", async () => {
  const told = vi.spyOn(
    localReplicas.get(gateway.database as object)?.host as DatabaseHost,
    'wroteElsewhere',
  );
  const transaction = await client.transaction();
  await transaction.execute('INSERT INTO t (a) VALUES (1)');
  await transaction.commit();
  expect([told.mock.calls.length, (await gateway.query('SELECT a FROM t')).rows]).toEqual([1, [[1]]]);
});

it.each([
  ['a statement', 'SQLITE_BUSY', []],
  ['the commit', 'MANAGER_TRANSACTION_UNKNOWN', [1]],
])('when the response to %s is lost, it fails with %s', async (lost, code, stored) => {
  const transaction = await client.transaction();
  await transaction.execute('INSERT INTO t (a) VALUES (1)');
  const forward = channel.forward.bind(channel);
  vi.spyOn(channel, 'forward').mockImplementationOnce(async (...request) => {
    await forward(...request);
    throw new Error('the connection was lost');
  });
  const call = lost === 'the commit' ? transaction.commit() : transaction.execute('SELECT 1');
  await expect(call).rejects.toMatchObject({ code });
  expect(await values()).toEqual(stored);
});

it('a removed voter does not serve transactions from the replica that it has kept', async () => {
  const removed = nodes[2] as ClusterNetworkManager;
  await gateway.removeNode(removed.nodeId);
  await vi.waitFor(
    () =>
      expect(removed.read('SELECT 1', { local: true })).rejects.toMatchObject({ code: 'MANAGER_NOT_VOTER' }),
    { timeout: 50_000 },
  );
  await client.execute('INSERT INTO t (a) VALUES (1)');
  const reading = await libsqlClient(removed, patient).transaction('read');
  expect((await reading.execute('SELECT a FROM t')).rows).toEqual([{ a: 1 }]);
  await reading.commit();
  await gateway.addNode({ id: removed.nodeId });
});

it('when its replica stops, a transaction is rolled back, and the next one runs on another', async () => {
  const calls = vi.spyOn(channel, 'forward');
  const lost = await client.transaction();
  await lost.execute('INSERT INTO t (a) VALUES (1)');
  await nodes.find(({ nodeId }) => nodeId === calls.mock.lastCall?.[0])?.stop();
  await expect(lost.execute('INSERT INTO t (a) VALUES (2)')).rejects.toMatchObject({ code: 'SQLITE_BUSY' });
  const next = await vi.waitFor(() => client.transaction(), { timeout: 50_000 });
  await next.execute('INSERT INTO t (a) VALUES (3)');
  await next.commit();
  expect(await values()).toEqual([3]);
});

it('a stopped gateway asks each replica once, and then fails the transaction', async () => {
  const calls = vi.spyOn(channel, 'forward');
  await gateway.stop();
  await expect(client.transaction()).rejects.toMatchObject({
    code: 'SQLITE_BUSY',
    cause: { code: 'TRANSPORT_CLOSED' },
  });
  expect(calls.mock.calls.map(([to]) => to)).toEqual(channel.replicas());
});
