import { expect, test } from 'vitest';
import { buildCluster } from '../src/cluster/build.ts';

const { runCluster } = await buildCluster();

test.each([7, 11, 14])('whole nodes keep every invariant in seed %i', async (seed) => {
  const { world } = await runCluster(seed);
  expect(world.broke).toBeNull();
  expect(world.counters.get('statements')).toBeGreaterThan(0);
  expect(world.counters.get('replicasRead')).toBeGreaterThan(0);
});

test('a seed runs the same way each time', async () => {
  const [first, second] = [await runCluster(11), await runCluster(11)];
  expect(second.timeline).toEqual(first.timeline);
  expect(second.world.digest).toBe(first.world.digest);
});
