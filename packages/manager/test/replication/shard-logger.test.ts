import { expect, it } from 'vitest';
import { PlacedCluster } from '../placed-cluster.ts';

it('a wiped host is logged once each for the main group, the control store and all shards', async () => {
  const cluster = await PlacedCluster.started(3, { count: 6, replicas: 3 });
  cluster.world.crash('n3');
  cluster.wipe('n3');
  await cluster.start('n3');
  await cluster.untilReady('n3');
  expect(cluster.warnings.filter((line) => line.startsWith('n3: Raft member cannot vote'))).toHaveLength(3);
});
