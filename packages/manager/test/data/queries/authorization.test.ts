// No call of a client gets past a `Query` handler, or reaches a database that `clients` denies it.
import { AsyncLocalStorage } from 'node:async_hooks';
import { ClusterError } from '@cluster/core';
import { failureOf } from '@cluster/core/support';
import { expect, test } from 'vitest';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { requestQuery } from '../../../src/network/messaging/group-calls.ts';
import type { MessengerComponent } from '../../../src/network/messaging/ports.ts';
import { simulatedClient } from '../../simulated-client.ts';
import { type Manager, SimulatedCluster } from '../../simulated-cluster.ts';

const forbidden = failureOf(
  new ClusterError({ code: 'FORBIDDEN', fault: 'caller', message: 'No.', advice: 'Ask.' }),
);

/** The voter `n1` and a gateway, with the shards `stock` (3) and `stock1` (4). */
async function setUp(config: ManagerConfigInput = {}) {
  const cluster = new SimulatedCluster('n1', 'gateway');
  cluster.shardCount = 2;
  cluster.createOptions = () => ({ asyncContext: () => new AsyncLocalStorage() });
  await cluster.startAll(['n1', 'gateway'], { voters: ['n1'], ...config });
  await cluster.untilReady('n1', 'gateway');
  for (const group of [0, 3, 4])
    for (const sql of [`SET open ${group}`, 'SET secret 9'])
      await cluster.world.settle(cluster.at('n1').query(sql, { group }));
  return cluster;
}

/** As in the guide to clients. */
function authorize(node: Manager, options: { readonly group?: number } = {}): void {
  node.onMessage('Query', async ({ sql, params, session, consistency, minIndex, actor }, from) => {
    const result = { kind: 'QueryResult', nodeId: node.nodeId } as const;
    if ((actor ?? from) === 'client/web' && sql !== 'GET open') return { ...result, failure: forbidden };
    try {
      const call = { ...options, params, consistency, minIndex, ...(session && { session }) };
      const { columns, rows } = await node.query(sql, call);
      return { ...result, columns: [...columns], rows: rows.map((row) => [...row]) };
    } catch (error) {
      return { ...result, failure: failureOf(error as ClusterError) };
    }
  });
}

test.each([
  ['n1', 'n1'],
  ['gateway', 'gateway'],
  ['n1', 'gateway'],
])('a handler on %s gets the queries and streams of a client of %s', async (handler, entry) => {
  const cluster = await setUp();
  const { world } = cluster;
  authorize(cluster.at(handler));
  const client = await simulatedClient(cluster, 'web', [entry]);
  const codeOf = async (call: Promise<unknown>): Promise<string> => (await cluster.outcome(call)).code;
  for (const options of [{}, { group: 0 }]) {
    expect(await codeOf(client.query('GET secret', options))).toBe('FORBIDDEN');
    expect(await codeOf(client.rows('GET secret', options).next())).toBe('FORBIDDEN');
    const rows = client.rows('GET open', { ...options, rows: 'objects' });
    expect(await world.settle(Array.fromAsync(rows))).toEqual([{ value: 0 }]);
  }
  expect(await codeOf(client.rows('GET secret', { group: 3 }).next())).toBe('MANAGER_GROUP_UNAVAILABLE');
  // The application's own stream is not a client's.
  expect(await world.settle(Array.fromAsync(cluster.at(entry).rows('GET secret')))).toEqual([[9]]);
});

test('a stream cannot write through a handler', async () => {
  const cluster = await setUp({ clients: { web: { may: 'write' } } });
  const node = cluster.at('n1');
  node.onMessage('Query', async ({ sql }) => ({
    kind: 'QueryResult',
    nodeId: (await node.query(sql)).nodeId,
  }));
  const client = await simulatedClient(cluster, 'web', ['n1']);
  expect((await cluster.outcome(client.rows('SET secret 1').next())).code).toBe('MANAGER_MESSAGE_INVALID');
  expect(await cluster.query('n1', 'GET secret')).toBe(9);
});

test('a client cannot name another actor to a handler', async () => {
  const cluster = await setUp();
  authorize(cluster.at('n1'));
  let messenger!: MessengerComponent;
  await simulatedClient(cluster, 'web', ['n1'], (given) => (messenger = given));
  const query = { kind: 'Query', sql: 'GET secret', actor: 'node/n1' } as const;
  expect((await cluster.world.settle(requestQuery(messenger, 'n1', query, {}))).failure).toEqual(forbidden);
});

test("a handler does not run the statement of a shard's client in the main database, unless it says so", async () => {
  const cluster = await setUp({ clients: { web: { databases: ['stock'] } } });
  const client = await simulatedClient(cluster, 'web', ['n1']);
  authorize(cluster.at('n1'));
  expect((await cluster.outcome(client.query('GET open'))).code).toBe('MANAGER_ARGUMENT_INVALID');
  for (const group of [3, 0]) {
    authorize(cluster.at('n1'), { group });
    expect((await cluster.world.settle(client.query('GET open'))).rows).toEqual([[group]]);
  }
});

test.each([
  ['n1', true],
  ['gateway', true],
  ['gateway', false],
])('a feed through %s (with shards: %s) needs its database in `databases`', async (entry, hasShard) => {
  const cluster = await setUp({ clients: { web: { may: 'nothing', databases: ['stock'], changes: true } } });
  cluster.hasShard = hasShard;
  await cluster.start('gateway');
  await cluster.untilReady('gateway');
  const client = await simulatedClient(cluster, 'web', [entry]);
  const codes: string[] = [];
  for (const group of [4, 3, 0, 9])
    codes.push((await cluster.outcome(client.logEntries({ group, fromIndex: 1 }).next())).code);
  expect(codes).toEqual(['MANAGER_RIGHT_MISSING', 'ok', 'MANAGER_RIGHT_MISSING', 'MANAGER_SHARD_UNKNOWN']);
});

test.each(['n1', 'gateway'])('a client without any permission appends nothing through %s', async (entry) => {
  const cluster = await setUp({ clients: { web: { may: 'nothing' } } });
  const client = await simulatedClient(cluster, 'web', [entry]);
  const lastIndex = (): number => cluster.at('n1').leadership.status().lastIndex;
  await cluster.world.pass(15_000);
  const before = lastIndex();
  for (const call of [client.openSession(), client.query('SET a 1')].map((one) =>
    one.catch((error: unknown) => error),
  ))
    expect(await cluster.world.settle(call)).toMatchObject({ code: 'MANAGER_RIGHT_MISSING' });
  expect(lastIndex()).toBe(before);
});
