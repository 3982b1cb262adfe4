import { existsSync } from 'node:fs';
import { encode } from '@cluster/sim/testing';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import { startCluster } from './test-cluster.ts';

const wait = { timeoutMs: 60_000 };

it('restarts a node with its ports and the data of its shards', async () => {
  const cluster = await startCluster(['a'], (dataDir) => ({
    dataDir,
    shards: [{ group: 3, name: 'stock', database: new KvDatabase() }],
  }));
  const { gossipAddress, transportAddress } = cluster.node('a');
  await cluster.node('a').propose(encode('SET apples 7'), { ...wait, group: 3 });
  const again = await cluster.restart('a');
  expect([again.gossipAddress, again.transportAddress]).toEqual([gossipAddress, transportAddress]);
  expect((await again.read('GET apples', { ...wait, group: 3 })).rows).toEqual([[7]]);
});

it('leaves nothing behind after a failed start, a start in flight and a failed cleanup', async () => {
  const cluster = await startCluster(['a', 'b'], (dataDir) => ({ dataDir }));
  const [nodes, directory] = [cluster.nodes, cluster.path()];
  await expect(cluster.join('c', { queryTimeoutMs: -1 })).rejects.toThrow('queryTimeoutMs');
  cluster.defer(() => Promise.reject(new Error('cleanup failed')));
  await Promise.all([
    expect(cluster.join('d')).rejects.toMatchObject({ code: 'MANAGER_STOPPED' }),
    expect(cluster.stop()).rejects.toThrow('cleanup failed'),
  ]);
  expect(nodes.map(({ state }) => state)).toEqual(['stopped', 'stopped']);
  expect(existsSync(directory)).toBe(false);
});
