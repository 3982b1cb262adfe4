// A sole voter whose Raft log has lost its end, and an operator who follows the error's advice.
import { readFileSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { cutLog } from '@cluster/raft/node';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import type { ClusterNetworkManager } from '../../src/node.ts';
import { startCluster } from '../test-cluster.ts';

const wait = { timeoutMs: 30_000 };

/** A stopped node whose log in `folder` has lost the second of two writes. */
async function afterLoss(
  folder: string,
  write: (node: ClusterNetworkManager, name: string) => Promise<unknown>,
) {
  const cluster = await startCluster(['a'], (dataDir) => ({
    dataDir,
    database: new KvDatabase(),
    shards: [{ group: 3, name: 'stock', database: new KvDatabase() }],
  }));
  for (const name of ['kept', 'lost-write']) await write(cluster.node('a'), name);
  await cluster.node('a').stop();
  const directory = join(cluster.path('a'), folder);
  const segment = join(directory, 'wal/0000000000000001.wal');
  truncateSync(segment, readFileSync(segment).indexOf('lost-write'));
  return { cluster, directory };
}

it.each([
  [0, '.'],
  [3, 'shards'],
])('a node does not start until cutLog() has accepted the loss of group %i', async (group, folder) => {
  const options = { ...wait, ...(group > 0 && { group }) };
  const { cluster, directory } = await afterLoss(folder, (node, key) => node.query(`SET ${key} 1`, options));
  for (let attempt = 0; attempt < 2; attempt++)
    await expect(cluster.restart('a')).rejects.toThrow(`group ${group} has lost its end`);
  await cutLog(directory);
  for (let starts = 0; starts < 2; starts++) {
    const node = await cluster.restart('a');
    const { rows } = await node.query('COUNT', { ...options, consistency: 'linearizable' });
    expect(rows).toEqual([[1]]);
  }
});

it('the control store does not open until cutLog() has accepted the loss', async () => {
  const lock = async ({ locks }: ClusterNetworkManager, name: string): Promise<unknown> =>
    (await locks.acquire(name, wait)).release();
  const { cluster, directory } = await afterLoss('records', lock);
  const node = await cluster.restart('a');
  await expect.poll(async () => JSON.stringify(await node.healthCheck())).toContain('lost its end');
  await node.stop();
  await cutLog(directory);
  await lock(await cluster.restart('a'), 'later');
});
