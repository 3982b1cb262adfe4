import { expect, test } from 'vitest';
import { buildPlacement } from '../src/placement/build.ts';
import { type PlacementMutant, placementMutants } from '../src/placement/mutants.ts';
import { fullHostsPlan, planOf } from '../src/placement/plan.ts';
import { findSeed } from './find-seed.ts';

const program = await buildPlacement();
const { drawPlan, runPlacement } = program;

const small = { ...drawPlan(1), shards: 2, racks: 1, database: 'lists', workloads: [] } as const;

test.each([
  ['recoverShard', 'none', 'loseShard'],
  ['restore', 'none', 'cluster restore'],
] as const)(
  'placed shards keep every invariant in %s, with the faults: %s',
  async (action, faults, counter) => {
    const { world } = await runPlacement(1, false, { ...small, ...planOf(action, {}, faults) });
    expect(world.broke).toBeNull();
    expect(world.counters.get(counter)).toBeGreaterThan(0);
  },
);

test('a rollout that waits for readiness adds shards, which then serve', async () => {
  const { world } = await runPlacement(1, false, {
    ...small,
    ...planOf('grow', { addsShards: true, rounds: [] }),
  });
  expect([world.broke, world.counters.get('addShards')]).toEqual([null, 1]);
});

test('a drain moves SQLite replicas beside locks and sessions, with faults at its steps', async () => {
  const more = { nodes: 3, database: 'sqlite', workloads: ['locks', 'sessions'] } as const;
  const { world } = await runPlacement(1, false, { ...small, ...planOf('drain', more, 'steps') });
  expect(world.broke).toBeNull();
  expect(['sqlite.filesRemoved', ...more.workloads].filter((name) => world.counters.get(name) === 0)).toEqual(
    [],
  );
});

test('a seed with a replaced host and random faults runs the same way each time', async () => {
  const plan = { ...small, ...planOf('returnLate', {}, 'nemesis') };
  const [first, second] = [await runPlacement(1, false, plan), await runPlacement(1, false, plan)];
  expect(first.world.broke).toBeNull();
  expect(first.world.counters.get('replica.removed')).toBeGreaterThan(0);
  expect(second.timeline).toEqual(first.timeline);
  expect(second.world.digest).toBe(first.world.digest);
});

test('the world finds a voter that is removed before it is replaced', async () => {
  const mutant = placementMutants['removedBeforeReplaced'] as PlacementMutant;
  const { world } = await (await buildPlacement(mutant)).runPlacement(1, false, { ...small, ...mutant.plan });
  expect(mutant.breaks).toContain(world.broke?.invariant);
});

test('a host whose shards outgrow its disk is relieved, and the moves settle', async () => {
  const plan = { ...small, ...planOf('outgrowDisk', { hasSizes: true }) };
  const { world } = await runPlacement(1, false, plan);
  expect(world.broke).toBeNull();
  expect(world.counters.get('replica.filesRemoved')).toBeGreaterThan(0);
});

test('each advice of SQL_DISK_FULL works, unless a snapshot needs a file', async () => {
  const plan = { ...small, ...fullHostsPlan(true) };
  const { world } = await runPlacement(1, false, plan);
  expect([world.broke, world.counters.get('followAdvice')]).toEqual([null, 4]);
  const mutant = placementMutants['snapshotNeedsFile'] as PlacementMutant;
  const broken = await (await buildPlacement(mutant)).runPlacement(1, false, plan);
  expect(mutant.breaks).toContain(broken.world.broke?.invariant);
});

// A host without a snapshot knows of no committed entry after its restart, and needs no epoch. So not every seed shows the bug.
test('a host that has missed many elections restores the quorum, unless its epochs were pruned', async () => {
  const mutant = placementMutants['neededEpochsPruned'] as PlacementMutant;
  expect(await findSeed(mutant, await buildPlacement(mutant), program)).not.toBeNull();
});

test("watchers fold SQLite's table through a move and a restore", async () => {
  const rounds = [{ actions: ['grow', 'restore'], faults: 'none' }] as const;
  const more = { database: 'sqlite', hasWatchers: true, rounds } as const;
  const { world } = await runPlacement(1, false, { ...small, ...planOf('restore', more) });
  expect(world.broke).toBeNull();
  expect(['watch.copy', 'watch.insert'].filter((name) => world.counters.get(name) === 0)).toEqual([]);
});
