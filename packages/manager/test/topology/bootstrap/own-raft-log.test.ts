// A blank node deletes its Raft logs when it joins a cluster. A program may have one of its own in `shards`.
import { expect, test } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

test.each([false, true])('shards/ is emptied only if the node has had shards: %s', async (hasHadShards) => {
  const cluster = new SimulatedCluster('n1', 'n2');
  const { world } = cluster;
  cluster.hasShard = false;
  await cluster.start('n1', {});
  await cluster.query('n1', 'ADD a 1');
  cluster.hasShard = hasHadShards;
  await cluster.start('n2', {});
  await world.pass(2000);
  cluster.hasShard = false;
  await cluster.start('n2');
  const disk = world.diskOf('n2');
  disk.writeFile('shards/snapshots/own', Buffer.from('data'));
  await cluster.join('n2', 'n1');
  await world.pass(5000);
  expect(disk.readFiles().has('joined')).toBe(true);
  expect(disk.readFiles().has('shards/snapshots/own')).toBe(!hasHadShards);
});
