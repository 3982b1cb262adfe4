import { Swim } from '@cluster/swim';
import { afterEach, expect, it, vi } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = { expect: 3 };

afterEach(() => void vi.restoreAllMocks());

it('a node that a new node contacts during its start still joins its own seeds', async () => {
  const cluster = new SimulatedCluster('a', 'b', 'c', 'd', 'e');
  const { world } = cluster;
  await cluster.startAll(['a', 'b', 'c'], { voters });
  await cluster.untilReady('a', 'b', 'c');
  await cluster.start('e', { voters, join: cluster.seeds('d'), joinRetryMs: 10 });
  world.slow('d', 50);
  await cluster.start('d', { voters, join: cluster.seeds('a') });
  world.slow('d', 0);
  expect(cluster.infos).not.toContain('d: this node is joining a cluster');
  await cluster.untilReady('d', 'e');
  expect(await cluster.query('e', 'SET k 1')).toBe('ok');
  expect(await cluster.query('a', 'GET k')).toBe(1);
});

it('nodes that each list the one before them form a cluster, although the first starts last', async () => {
  const cluster = new SimulatedCluster('a', 'b', 'c');
  await cluster.start('b', { voters, join: cluster.seeds('a', 'b') });
  await cluster.start('c', { voters, join: cluster.seeds('b') });
  await cluster.world.pass(60_000);
  await cluster.start('a', { voters });
  await cluster.untilReady('a', 'b', 'c');
  expect(await cluster.query('c', 'SET k 1')).toBe('ok');
});

it('a node that knows the voters stops trying a seed that is gone', async () => {
  const join = vi.spyOn(Swim.prototype, 'join');
  const cluster = new SimulatedCluster('a', 'b', 'c', 'gone');
  await cluster.start('a', { voters, join: cluster.seeds('gone') });
  for (const name of ['b', 'c']) await cluster.start(name, { voters, join: cluster.seeds('a') });
  await cluster.untilReady('a', 'b', 'c');
  await cluster.world.pass(30_000);
  const before = join.mock.calls.length;
  await cluster.world.pass(60_000);
  expect(before).toBeGreaterThan(3);
  expect(join).toHaveBeenCalledTimes(before);
  expect(await cluster.failing('a')).toEqual({});
});
