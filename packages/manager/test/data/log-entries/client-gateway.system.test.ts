// Whole nodes in virtual time. The client can reach a gateway, but no replica.
import { expect, it } from 'vitest';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { simulatedClient } from '../../simulated-client.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';
import { StoredKvDatabase } from '../../stored-kv-database.ts';

async function stage(cluster: SimulatedCluster, voters: string[], config: ManagerConfigInput = {}) {
  const names = [...voters, 'gateway'];
  await cluster.startAll(names, { voters, clients: { web: { changes: true } }, ...config });
  await cluster.untilReady(...names);
  return simulatedClient(cluster, 'web', ['gateway'], (messenger) => ({
    ...messenger,
    request: (to, ...rest) =>
      to === 'gateway' ? messenger.request(to, ...rest) : Promise.reject(new Error('unreachable')),
  }));
}

it.each([
  ['the main database', 0, true],
  ['a shard', 3, true],
  ['a shard that it has not configured', 3, false],
])("a gateway forwards a client's change feed of %s to a replica", async (_what, group, isConfigured) => {
  const cluster = new SimulatedCluster('n1', 'gateway');
  cluster.createOptions = (name) => (name === 'gateway' && !isConfigured ? { shards: [] } : {});
  const client = await stage(cluster, ['n1']);
  const { world } = cluster;
  const indexes: number[] = [];
  void (async () => {
    for await (const { index } of client.logEntries({ group })) indexes.push(index);
  })();
  await world.pass(1000);
  const first = await world.settle(cluster.at('n1').query('ADD a 1', { group }));
  await world.pass(20_000);
  const second = await world.settle(cluster.at('n1').query('ADD a 1', { group }));
  await world.pass(1000);
  expect(indexes).toEqual([first.index, second.index]);
});

it('a forwarded feed of a compacted index ends while one of two voters is down', async () => {
  const cluster = new SimulatedCluster('n1', 'n2', 'gateway');
  cluster.createDatabase = (name) => new StoredKvDatabase(cluster.world.diskOf(name), 'kv');
  const client = await stage(cluster, ['n1', 'n2'], { raft: { snapshotEntries: 10, logTailEntries: 0 } });
  const { world } = cluster;
  for (let left = 40; left > 0; left--) await world.settle(cluster.at('n1').query('ADD a 1'));
  await world.pass(1000);
  world.crash('n2');
  const ended: string[] = [];
  client
    .logEntries({ fromIndex: 1 })
    .next()
    .catch(({ code }: { readonly code: string }) => ended.push(code));
  await world.pass(20_000);
  expect(ended).toEqual(['MANAGER_LOG_ENTRIES_GONE']);
});

it('a compacted index ends the feed of a client that knows the voters, but reaches only a gateway', async () => {
  const voters = ['n1', 'n2', 'n3'];
  const cluster = new SimulatedCluster(...voters, 'gateway');
  cluster.createDatabase = (name) => new StoredKvDatabase(cluster.world.diskOf(name), 'kv');
  const client = await stage(cluster, voters, { raft: { snapshotEntries: 10, logTailEntries: 0 } });
  for (let left = 40; left > 0; left--) await cluster.world.settle(client.query('ADD a 1'));
  await cluster.world.pass(1000);
  const { code, tookMs } = await cluster.outcome(client.logEntries({ fromIndex: 1 }).next());
  expect(code).toBe('MANAGER_LOG_ENTRIES_GONE');
  expect(tookMs).toBeLessThan(10_000);
});

it('a forwarded feed does not wait for a voter that is partitioned', async () => {
  const cluster = new SimulatedCluster('n1', 'n2', 'n3', 'gateway');
  const client = await stage(cluster, ['n1', 'n2', 'n3']);
  const { world } = cluster;
  const delaysMs: number[] = [];
  const feed = client.logEntries();
  await world.pass(1000);
  world.partition([['n1'], ['n2', 'n3', 'gateway', 'web']]);
  await world.pass(20_000);
  for (let left = 100; left > 0; left--) {
    await world.settle(cluster.at('n2').query('ADD a 1'));
    delaysMs.push((await cluster.outcome(feed.next())).tookMs);
    await world.pass(1000);
  }
  expect(Math.max(...delaysMs)).toBeLessThan(300);
});
