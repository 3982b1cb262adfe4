import { expect, test } from 'vitest';
import { buildPlacement } from '../src/placement/build.ts';
import { type PlacementMutant, placementMutants } from '../src/placement/mutants.ts';
import type { Plan, Round } from '../src/placement/scenario.ts';

const { drawPlan, runPlacement } = await buildPlacement();

const planOf = (hosts: number, round: Round): Plan => ({
  ...drawPlan(1),
  replicas: 3,
  hosts,
  voters: 3,
  shards: 2,
  racks: 1,
  foundingFaults: 'none',
  rounds: [round],
});

test.each([
  ['drain', 'steps', 'replica.filesRemoved'],
  ['returnLate', 'nemesis', 'replica.removed'],
  ['recoverShard', 'none', 'loseShard'],
  ['restore', 'none', 'cluster restore'],
] as const)(
  'placed shards keep every invariant in %s, with the faults: %s',
  async (action, faults, counter) => {
    const { world } = await runPlacement(1, false, planOf(4, { actions: [action], faults }));
    expect(world.broke).toBeNull();
    expect(world.counters.get(counter)).toBeGreaterThan(0);
  },
);

test('a seed runs the same way each time', async () => {
  const plan = planOf(3, { actions: ['grow'], faults: 'steps' });
  const [first, second] = [await runPlacement(2, false, plan), await runPlacement(2, false, plan)];
  expect(first.world.broke).toBeNull();
  expect(second.timeline).toEqual(first.timeline);
  expect(second.world.digest).toBe(first.world.digest);
});

test('the world finds a voter that is removed before it is replaced', async () => {
  const mutant = placementMutants['removedBeforeReplaced'] as PlacementMutant;
  const { world } = await (
    await buildPlacement(mutant)
  ).runPlacement(1, false, { ...drawPlan(1), ...mutant.plan });
  expect(mutant.breaks).toContain(world.broke?.invariant);
});
