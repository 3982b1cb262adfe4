// Whole nodes in virtual time. A feed has the same history whether the commands are in memory or only on the disk.
import { expect, it } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

it.each([
  ['a shard, by default', 3, {}],
  ['the main database, with `cacheBytes`', 0, { raft: { wal: { cacheBytes: 0 } } }],
])('the feed of %s begins before a restart', async (_what, group, config) => {
  const cluster = new SimulatedCluster('n1');
  const { world } = cluster;
  await cluster.start('n1', config);
  const written: (number | null)[] = [];
  const write = async (): Promise<void> =>
    void written.push((await world.settle(cluster.at('n1').query('ADD a 1', { group }))).index);
  for (let left = 3; left > 0; left--) await write();
  await cluster.start('n1');
  await write();
  const feed = cluster.at('n1').logEntries({ group, fromIndex: written[0] ?? 0 });
  for (const index of written) expect((await world.settle(feed.next())).value).toMatchObject({ index });
});
