import { TestCluster } from '@cluster/manager/testing/cluster';
import { afterEach, expect, test, vi } from 'vitest';
import { newestRules } from '../src/command-version.ts';
import { sqlite } from '../src/node.ts';
import { entry, Replica } from './support/replica.ts';

const cluster = new TestCluster();
afterEach(() => cluster.stop());

const insert = 'INSERT INTO orders (cart) VALUES (?) RETURNING id';
const table = 'CREATE TABLE orders (id INTEGER PRIMARY KEY, cart NOT NULL)';
const dayMs = 86_400_000;

test('a key deduplicates a write across a restart for 24 hours of log time, and a failed write does not use it up', () => {
  const replica = new Replica(cluster.path('data.db'));
  replica.run(table);
  let index = 1;
  const order = (idempotencyKey: string, cart: string | null, afterMs = 0): unknown => {
    const atMs = Date.UTC(2026, 0, 1) + afterMs;
    const write = { rules: newestRules, sql: insert, params: [cart], atMs, seed: 1, idempotencyKey };
    return replica.results([entry(++index, write)])[0];
  };
  expect(order('k', null)).toMatchObject({ ok: false });
  expect(order('k', 'a')).toMatchObject({ rows: [[1]] });
  expect(order('other', 'a')).toMatchObject({ rows: [[2]] });
  replica.restart();
  expect(order('k', 'a', dayMs)).toMatchObject({ rows: [[1]], rowsAffected: 1 });
  expect(order('k', 'b', dayMs)).toMatchObject({ ok: false, keyReused: true });
  expect(order('k', 'a', dayMs + 1)).toMatchObject({ rows: [[3]] });
  // The last write has removed the expired key.
  expect(order('other', 'a')).toMatchObject({ rows: [[4]] });
  replica.engine.close();
});

test('a key is rejected while an older node would ignore it', async () => {
  const database = sqlite({ dir: cluster.path(), worker: null });
  database.rules.raise(2);
  await expect(database.encodeIdempotentWrite(insert, ['a'], 'k')).rejects.toMatchObject({
    code: 'SQL_NODES_OUTDATED',
  });
});

test('nodes and clients share keys, and reads ignore them', async () => {
  const database = sqlite({ dir: cluster.path() });
  const node = await cluster.startNode('a', { database });
  await node.query(table);
  await vi.waitFor(() => expect(database.rules.current()).toBe(newestRules), 10_000);
  const client = await cluster.connect('web');
  const options = { params: ['a'], idempotencyKey: "it's 100%27';\n" };
  expect((await node.query(insert, options)).rows).toEqual([[1]]);
  expect((await client.query(insert, options)).rows).toEqual([[1]]);
  await expect(client.query(insert, { ...options, params: ['b'] })).rejects.toMatchObject({
    code: 'SQL_IDEMPOTENCY_KEY_REUSED',
  });
  expect((await client.query('SELECT count(*) FROM orders', { idempotencyKey: 'k' })).rows).toEqual([[1]]);
});
