// Real nodes, because simulated connections have no certificates to revoke.
import { startCluster } from '@cluster/manager/testing/cluster';
import { expect, it, vi } from 'vitest';
import { sqlite } from '../src/node.ts';

const group = 3;

it('a revoked host is drained, although it still gossips', { timeout: 180_000 }, async () => {
  const cluster = await startCluster([], (dataDir) => ({
    dataDir,
    voters: { expect: 3 },
    shards: { count: 1, replicas: 3, open: ({ dir }) => sqlite({ dir }) },
    queryTimeoutMs: 30_000,
  }));
  for (const nodeId of ['a', 'b', 'c']) await cluster.join(nodeId);
  const node = cluster.node('a');
  await node.query('CREATE TABLE t (k TEXT)', { group });
  await cluster.join('d');
  await vi.waitFor(async () => {
    const { nodes } = await node.status();
    expect(nodes.find(({ id }) => id === 'd')?.health?.role).toBe('learner');
  }, 30_000);
  await node.revoke('node/c');
  await node.removeNode('c', { timeoutMs: 60_000 });
  const { shards = [] } = await node.status();
  expect(shards.map(({ hosts }) => hosts.map(({ id }) => id))).toEqual([['a', 'b', 'd']]);
});
