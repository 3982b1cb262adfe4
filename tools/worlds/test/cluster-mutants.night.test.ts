// Regression seeds are replayed, and each search begins at the same seed.
// @module-tag fixed-seeds
import { expect, test } from 'vitest';
import { buildCluster } from '../src/cluster/build.ts';
import { clusterMutants } from '../src/cluster/mutants.ts';
import { findSeed } from './find-seed.ts';

const fixed = await buildCluster();

test('seed 30342: a node that discards its log does not use the provisional control store of a third node', async () => {
  const { world, timeline } = await fixed.runCluster(30_342, false, fixed.drawBasicPlan(30_342));
  expect(world.broke).toBeNull();
  expect(timeline.filter((line) => line.includes('n2 warn: control store was replaced'))).toEqual([]);
}, 900_000);

test('seed 41299: calls back off while the Raft logs of all voters have failed', async () => {
  expect((await fixed.runCluster(41_299)).world.broke).toBeNull();
});

test('seed 447661132: a client does not write to a staging cluster that has joined its own', async () => {
  const { world } = await fixed.runCluster(447_661_132);
  expect([world.broke, world.counters.get('restoreStaging')]).toEqual([null, 1]);
});

test.each(Object.entries(clusterMutants))(
  'the cluster world finds %s, in a seed that passes without it',
  async (_name, mutant) => {
    expect(await findSeed(mutant, await buildCluster(mutant), fixed)).not.toBeNull();
  },
  900_000,
);
