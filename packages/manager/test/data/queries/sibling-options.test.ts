// A call honours the options of its siblings that change its result, or where it runs.
import type { Database } from '@cluster/transactions';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, test } from 'vitest';
import { simulatedClient } from '../../simulated-client.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];
const objects = { rows: 'objects' } as const;
/** More than one page. */
const streamed = Array.from({ length: 1500 }, (_, value) => ({ value }));

async function setUp(rows?: Database['rows']) {
  const cluster = new SimulatedCluster(...voters, 'gateway');
  cluster.hasShard = false;
  cluster.createDatabase = () => Object.assign(new KvDatabase(), rows && { rows });
  await cluster.startAll([...voters, 'gateway'], { voters });
  await cluster.untilReady(...voters, 'gateway');
  await cluster.query('n1', 'SET a 7');
  const nodes = [cluster.at('n2'), cluster.at('gateway')];
  const clients = [
    await simulatedClient(cluster, 'web', ['n2']),
    await simulatedClient(cluster, 'web2', ['gateway']),
  ];
  return { cluster, world: cluster.world, nodes, callers: [...nodes, ...clients] };
}

test("read() and a buffered rows() honour rows: 'objects'", async () => {
  const { world, nodes, callers } = await setUp();
  for (const node of nodes)
    expect((await world.settle(node.read('GET a', objects))).rows).toEqual([{ value: 7 }]);
  for (const caller of callers)
    expect(await world.settle(Array.fromAsync(caller.rows('GET a', objects)))).toEqual([{ value: 7 }]);
});

test('a stream has objects on all its pages', async () => {
  const { world, callers } = await setUp(async function* (_sql, _params, _caller, onColumns) {
    onColumns?.(['value']);
    for (const { value } of streamed) yield [value];
  });
  for (const caller of callers)
    expect(await world.settle(Array.fromAsync(caller.rows('GET a', objects)))).toEqual(streamed);
});

test('a stream without column names refuses objects, and still gives arrays', async () => {
  const { cluster, world, callers } = await setUp(async function* () {
    yield [1];
  });
  for (const caller of callers) {
    expect((await cluster.outcome(caller.rows('GET a', objects).next())).code).toBe(
      'MANAGER_ARGUMENT_INVALID',
    );
    expect(await world.settle(Array.fromAsync(caller.rows('GET a')))).toEqual([[1]]);
  }
});

test('query() and rows() with `local` read on this node, or fail', async () => {
  const { cluster, world } = await setUp();
  const local = { local: true, key: 'a' };
  for (const name of voters)
    for (let read = 0; read < 5; read++)
      expect(await world.settle(cluster.at(name).query('GET a', local))).toMatchObject({
        nodeId: name,
        rows: [[7]],
      });
  const gateway = cluster.at('gateway');
  expect((await cluster.outcome(gateway.query('GET a', local))).code).toBe('MANAGER_NOT_VOTER');
  expect((await cluster.outcome(gateway.rows('GET a', local).next())).code).toBe('MANAGER_NOT_VOTER');
  expect((await cluster.outcome(gateway.query('ADD a 1', local))).code).toBe('ok');
});
