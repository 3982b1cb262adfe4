// A program from before 0.8 may pass `shard` or `shardKey` of its own as options.
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, test } from 'vitest';
import { controlMessages } from '../../../src/network/messaging/control-messages.ts';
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

test('a cluster without shards ignores them with one warning, until it gets a count', async () => {
  const cluster = await unsharded();
  const { world } = cluster;
  const client = await simulatedClient(cluster, 'web', ['n1'], undefined, { shardKey: 'eu' });
  const node = cluster.at('n1');
  const contexts: readonly object[] = [
    { shard: 'eu' },
    { shardKey: 'eu' },
    { shardKey: undefined },
    { shardKey: {} },
  ];
  for (const context of contexts) {
    for (const caller of [node, cluster.at('gateway'), client])
      await world.settle(caller.query('ADD a 1', context));
    await world.settle(node.transactions.run((one) => one.query('ADD a 1', [], context), context));
    await world.settle(node.barrier(context));
    await world.settle(node.broadcastMessage({ kind: 'Query', sql: 'GET a' }, context));
  }
  expect((await world.settle(node.read('GET a', { shardKey: 'us' }))).rows).toEqual([[16]]);
  expect(cluster.warnings.filter((line) => line.startsWith('n1: ignoring a shard option'))).toHaveLength(1);
  expect((await cluster.outcome(node.shardOf({ shardKey: 'eu' }))).code).toBe(invalid);
  const named = { shardKey: 'eu', participant: 'eu' };
  expect((await cluster.outcome(node.query('ADD a 1', named))).code).toBe('MANAGER_SHARD_UNKNOWN');

  cluster.createOptions = () => ({ shards: { count: 1, open: () => new KvDatabase() } });
  await cluster.start('n1');
  await world.pass(10_000);
  await world.settle(client.query('ADD a 1', { shardKey: 'eu' }));
  expect((await world.settle(cluster.at('n1').read('GET a', { group: 3 }))).rows).toEqual([[1]]);
  // The settings of the gateway still have no shards.
  for (const caller of [cluster.at('n1'), cluster.at('gateway'), client])
    expect((await cluster.outcome(caller.query('ADD a 1', { shard: 'eu' } as object))).code).toBe(invalid);
  expect(await cluster.query('n1', 'GET a')).toBe(16);
});

test('an unknown catalogue does not mean that there are no shards', async () => {
  const cluster = await unsharded();
  cluster.world.crash('n1');
  const route = cluster.at('gateway').routeQuery('GET a', { shard: 'eu' } as object);
  expect((await cluster.outcome(route)).code).toBe('MANAGER_NO_LEADER');
  expect(cluster.warnings.join()).not.toContain('ignoring a shard option');
});

test('a client whose nodes all predate 0.8 refuses them, and says what to do', async () => {
  const cluster = await unsharded();
  const client = await simulatedClient(cluster, 'web', ['gateway'], (messenger) => ({
    ...messenger,
    request: (to, type, ...rest) =>
      type === controlMessages.catalogue.id
        ? Promise.reject(Object.assign(new Error('unknown type'), { code: 'TRANSPORT_UNKNOWN_TYPE' }))
        : messenger.request(to, type, ...rest),
  }));
  await expect(
    cluster.world.settle(client.query('ADD a 1', { shard: 'eu' } as object)),
  ).rejects.toMatchObject({
    code: 'MANAGER_GROUP_UNAVAILABLE',
    advice: expect.stringContaining('remove it from the call'),
  });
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
