import { expect, test } from 'vitest';
import { calledMethods } from '../src/cluster/api-coverage.ts';
import { buildCluster } from '../src/cluster/build.ts';
import { workloads } from '../src/cluster/mix.ts';
import type { Plan } from '../src/cluster/plan.ts';

const { drawBasicPlan, runCluster } = await buildCluster();

const everything: Plan = {
  ...drawBasicPlan(27),
  form: 'alone',
  nodes: 3,
  voters: 3,
  shards: 1,
  isAged: false,
  hasService: true,
  thinkMs: 1000,
  workloads,
};

test('a run with every workload calls each method that is listed as called', async () => {
  const rounds: Plan['rounds'] = [
    { actions: ['resetControlStore'], test: null },
    { actions: ['revoke', 'moveNode', 'rollingRestart'], test: 'kill' },
  ];
  // The nodes of this seed also watch their term.
  const { world } = await runCluster(5, false, { ...everything, rounds });
  expect(world.broke).toBeNull();
  expect([...calledMethods, ...workloads].filter((name) => world.counters.get(name) === 0)).toEqual([]);
}, 300_000);
