// Backups that are streamed between nodes whose messages are smaller than the default chunk.
import { Readable } from 'node:stream';
import { verifyBackup } from '@cluster/raft/node';
import { expect, it } from 'vitest';
import { PlacedCluster } from '../../placed-cluster.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const limits = { messaging: { messageBytesMax: 131_072 }, raft: { messageBytesMax: 65_536 } };

async function fill(cluster: SimulatedCluster, group: number, keys: number): Promise<void> {
  for (let key = 0; key < keys; key++)
    await cluster.world.settle(cluster.at('n1').query(`SET ${key}${'k'.repeat(50_000)} 1`, { group }));
}

async function groupsInBackupAt(cluster: SimulatedCluster, name: string): Promise<number[]> {
  await cluster.world.settle(cluster.at(name).backup(name));
  return (await verifyBackup(Readable.from([cluster.backups.get(name)]))).map(({ groupId }) => groupId);
}

it('a gateway takes a backup whose databases together exceed a message', async () => {
  const cluster = new SimulatedCluster('n1', 'gateway');
  cluster.shardCount = 2;
  await cluster.startAll(['n1', 'gateway'], { voters: ['n1'], ...limits });
  await cluster.untilReady('n1', 'gateway');
  for (const group of [0, 3, 4]) await fill(cluster, group, 1);
  expect(await groupsInBackupAt(cluster, 'gateway')).toEqual([0, 3, 4]);
});

it('a host gathers a placed shard that exceeds a message', async () => {
  const cluster = await PlacedCluster.started(4, { count: 1, replicas: 3 }, limits);
  await fill(cluster, 3, 3);
  const outsider = ['n1', 'n2', 'n3', 'n4'].find((name) => !cluster.hostsOf(3).includes(name));
  expect(await groupsInBackupAt(cluster, outsider as string)).toEqual([0, 3]);
});
