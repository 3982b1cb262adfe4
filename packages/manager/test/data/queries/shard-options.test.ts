// A call never reaches the main database with an option that seems to select a shard.
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, test } from 'vitest';
import { simulatedClient } from '../../simulated-client.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const invalid = 'MANAGER_ARGUMENT_INVALID';

async function unsharded(): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster('n1', 'gateway');
  cluster.hasShard = false;
  await cluster.start('n1', { voters: ['n1'] });
  await cluster.start('gateway', { voters: ['n1'], join: cluster.seeds('n1') });
  await cluster.world.pass(3000);
  return cluster;
}

test.each<object>([
  { shardKey: 'eu' },
  { shardKey: 'eu', group: 0 },
  { shardKey: undefined },
  { shard: 'eu' },
])('a cluster without shards refuses %o in every call', async (options) => {
  const cluster = await unsharded();
  const client = await simulatedClient(cluster, 'web', ['n1']);
  const query = { kind: 'Query', sql: 'ADD a 1' } as const;
  const calls = [cluster.at('n1'), cluster.at('gateway'), client].flatMap<() => Promise<unknown>>(
    (caller) => [
      () => caller.query('ADD a 1', options),
      () => caller.rows('GET a', options).next(),
      () => caller.openSession(options),
      () => caller.explainRoute('GET a', options),
      () => caller.logEntries(options).next(),
    ],
  );
  for (const node of [cluster.at('n1'), cluster.at('gateway')])
    calls.push(
      () => node.read('GET a', options),
      () => node.barrier(options),
      () => node.propose(Uint8Array.of(1), options),
      () => node.routeQuery('GET a', options),
      () => node.sendMessage('n1', query, options),
      () => node.broadcastMessage(query, options),
      () => node.transactions.run((one) => one.query('ADD a 1', [], options)),
      () => node.transactions.run((one) => one.query('ADD a 1'), options),
    );
  for (const call of calls)
    expect([String(call), (await cluster.outcome(Promise.try(call))).code]).toEqual([String(call), invalid]);
  expect(await cluster.query('n1', 'GET a')).toBeNull();
});

test('a refused shardKey works once the cluster has a shard count', async () => {
  const cluster = await unsharded();
  const { world } = cluster;
  const client = await simulatedClient(cluster, 'web', ['n1']);
  const write = () => world.settle(client.query('ADD a 1', { shardKey: 'eu' }));
  await expect(write()).rejects.toMatchObject({
    advice: expect.stringContaining('give the cluster a shard count'),
  });

  cluster.createOptions = () => ({ shards: { count: 1, open: () => new KvDatabase() } });
  await cluster.start('n1');
  await world.pass(10_000);
  await write();
  expect((await world.settle(cluster.at('n1').read('GET a', { group: 3 }))).rows).toEqual([[1]]);
});

test('an unknown catalogue does not mean that there are no shards', async () => {
  const cluster = await unsharded();
  cluster.world.crash('n1');
  const route = cluster.at('gateway').routeQuery('GET a', { shardKey: 'eu' });
  expect((await cluster.outcome(route)).code).toBe('MANAGER_NO_LEADER');
});

class Context {
  readonly #tenant = 'eu';

  get shardKey(): string {
    return this.#tenant;
  }

  get user(): never {
    throw new Error('not logged in');
  }
}

test('inherited options count, also while the catalogue is unknown', async () => {
  const cluster = new SimulatedCluster('n1');
  const { world } = cluster;
  cluster.createOptions = () => ({ shards: { count: 1, open: () => new KvDatabase() } });
  await cluster.start('n1', { voters: ['n1'] });
  await world.pass(3000);
  const node = cluster.at('n1');
  const inheriting = (defaults: object): object => Object.create(defaults) as object;
  for (const [at, context] of [new Context(), inheriting({ shardKey: 'eu' })].entries()) {
    const client = await simulatedClient(cluster, `web${at}`, ['n1']);
    await world.settle(client.query('ADD a 1', context));
  }
  const session = { clientId: await world.settle(node.openSession(new Context())), sequence: 1 };
  const once = inheriting({ shardKey: 'eu', session });
  for (let attempt = 0; attempt < 2; attempt++) await world.settle(node.query('ADD a 1', once));
  await world.settle(node.transactions.run((one) => one.query('ADD a 1', [], new Context())));
  await world.settle(node.transactions.run((one) => one.query('ADD a 1', new Context())));
  expect((await world.settle(node.read('GET a', { group: 3 }))).rows).toEqual([[5]]);
});

test('a transaction keeps an inherited shardKey while it waits for the catalogue', async () => {
  const cluster = await unsharded();
  const { world } = cluster;
  cluster.createOptions = () => ({ shards: { count: 1, open: () => new KvDatabase() } });
  await cluster.start('n1');
  await world.pass(10_000);
  await world.settle(cluster.at('gateway').transactions.run((one) => one.query('ADD a 1'), new Context()));
  expect((await world.settle(cluster.at('n1').read('GET a', { group: 3 }))).rows).toEqual([[1]]);
});
