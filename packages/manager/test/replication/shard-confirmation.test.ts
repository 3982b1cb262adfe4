// After a restart, a host serves a shard only once the main group has confirmed its generation.
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, test } from 'vitest';
import { type Manager, SimulatedCluster } from '../simulated-cluster.ts';

const names = ['n1', 'n2', 'n3'];
const call = { group: 3, timeoutMs: 30_000 };
const calls: Readonly<Record<string, (node: Manager) => Promise<unknown>>> = {
  barrier: (node) => node.barrier(call),
  write: (node) => node.query('ADD a 1', call),
  query: (node) => node.query('GET a', call),
  linearizableQuery: (node) => node.query('GET a', { ...call, consistency: 'linearizable' }),
  staleQuery: (node) => node.query('GET a', { ...call, consistency: 'stale' }),
  read: (node) => node.read('GET a', call),
  localRead: (node) => node.read('GET a', { ...call, local: true }),
  rows: (node) => node.rows('GET a', call).next(),
  openSession: (node) => node.openSession(call),
};

/** Only n1 runs. */
async function restartedAlone(replicas: 3 | 'all'): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(...names);
  cluster.createOptions = () => ({ shards: { count: 1, replicas, open: () => new KvDatabase() } });
  await cluster.startAll(names, { voters: { expect: 3 } });
  await cluster.world.settle(cluster.at('n1').query('SET a 1', call));
  await cluster.world.pass(5000);
  for (const name of names) cluster.world.crash(name);
  await cluster.start('n1');
  return cluster;
}

test.each([3, 'all'] as const)('every call waits for it, with replicas: %s', async (replicas) => {
  const cluster = await restartedAlone(replicas);
  const outcomes = Object.entries(calls).map(([name, run]) =>
    run(cluster.at('n1')).then(
      () => [],
      ({ code, message }: { code: string; message: string }) => `${name}: ${code} ${message}`,
    ),
  );
  await cluster.world.pass(8000);
  for (const name of ['n2', 'n3']) await cluster.start(name);
  expect((await cluster.world.settle(Promise.all(outcomes))).flat()).toEqual([]);
});

test("the wait ends at the caller's deadline, or when it aborts", async () => {
  const cluster = await restartedAlone(3);
  const node = cluster.at('n1');
  const { code, tookMs } = await cluster.outcome(node.barrier({ ...call, timeoutMs: 7000 }));
  expect([code, Math.round(tookMs)]).toEqual(['MANAGER_REPLICA_BEHIND', 7000]);
  const abort = new AbortController();
  cluster.world.after(3000, () => abort.abort());
  expect((await cluster.outcome(node.barrier({ ...call, signal: abort.signal }))).code).toBe(
    'MANAGER_ABORTED',
  );
});
