// Options that keep the behaviour of 0.3.
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { createClient } from '@libsql/client/http';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { sqlite, type SqliteDatabase } from '../src/node.ts';
import { serveSql } from '../src/node/server.ts';

const cluster = new TestCluster();
let database: SqliteDatabase;
let manager: ClusterNetworkManager;
beforeAll(async () => {
  database = sqlite({ dir: cluster.path() });
  manager = await cluster.startNode('a', { database });
});
afterAll(() => cluster.stop());

it.each([
  [{}, '4711.0 5000000000.0 1.5'],
  [{ integralFloatsAsIntegers: true }, '4711 5000000000 1.5'],
])('with %o, the server binds numbers as %s', async (options, text) => {
  const server = await serveSql(manager, { bind: '127.0.0.1:0', allowAnonymous: true, ...options });
  const client = createClient({ url: server.url });
  const { rows } = await client.execute({
    sql: "SELECT concat_ws(' ', :a, :b, :c)",
    args: { a: 4711, b: 5e9, c: 1.5 },
  });
  client.close();
  await server.close();
  expect(rows[0]?.[0]).toBe(text);
});

it.each([
  [false, {}, 'useless'],
  [true, {}, 'safe'],
  [true, { retryable: false }, 'useless'],
])('with retriesReads: %s, a retry after a read error with %o is %s', async (retriesReads, fields, retry) => {
  Object.assign(database, { retriesReads });
  const spies = [
    vi.spyOn(database, 'readNow').mockReturnValue(null),
    vi.spyOn(database, 'read').mockRejectedValue(Object.assign(new Error('connection lost'), fields)),
  ];
  await expect(manager.query('SELECT 1')).rejects.toMatchObject({ message: 'connection lost', retry });
  for (const spy of spies) spy.mockRestore();
});
