// Each rule of removals holds in a small cluster, and its planted bug breaks it.
// @module-tag fixed-seeds
import { expect, test } from 'vitest';
import { buildCluster } from '../src/cluster/build.ts';
import { clusterMutants } from '../src/cluster/mutants.ts';
import type { Plan } from '../src/cluster/plan.ts';

const fixed = await buildCluster();

test.each([
  ['bootRemovedMachine', ['successorDisplaced', 'addressIgnored']],
  ['removeRevoked', ['reapedWithoutLeaving', 'revocationNotNamed']],
  ['messageAfterRemoval', ['deliveriesForgotten']],
] as const)(
  '%s finds %s',
  async (action, bugs) => {
    const plan: Plan = {
      ...fixed.drawBasicPlan(1),
      form: 'listed',
      nodes: 3,
      voters: 3,
      shards: 0,
      heartbeatMs: 200,
      thinkMs: 1000,
      isAged: false,
      hasQuorum: false,
      workloads: ['statements'],
      faultWeights: {},
      rounds: [{ actions: [action], test: null }],
    };
    const { world } = await fixed.runCluster(1, false, plan);
    expect([world.broke, world.counters.get(action)]).toEqual([null, 1]);
    for (const bug of bugs) {
      const planted = await buildCluster(clusterMutants[bug]);
      const { broke } = (await planted.runCluster(1, false, plan)).world;
      expect(clusterMutants[bug]?.breaks, `the bug ${bug}`).toContain(broke?.invariant);
    }
  },
  900_000,
);
