/** The entry of the bundle that `build.ts` makes. */
import { GrowthMarker } from '@cluster/manager/internal';
import { World } from '@cluster/sim';
import { Clients } from './clients.ts';
import { Deployment } from './deployment.ts';
import { runGrowth } from './growth.ts';
import { Operator } from './operator.ts';
import { drawBasicPlan, drawGrowingPlan, drawPlan, type Plan } from './plan.ts';
import { type ClusterRun, runToEnd } from './run.ts';
import { runScenario } from './scenario.ts';
import { runStateless } from './stateless.ts';

export { type ClusterRun, drawBasicPlan, drawGrowingPlan, drawPlan, runCluster as run };

const markGrowth = Object.getOwnPropertyDescriptor(GrowthMarker.prototype, 'set') as PropertyDescriptor;

/** Runs one seed. Runs must not overlap. */
export async function runCluster(
  seed: number,
  trace = false,
  plan: Plan = drawPlan(seed),
): Promise<ClusterRun> {
  // In the other plans, a cluster without `voters` stands for one that an earlier release has bootstrapped, and keeps its one voter.
  Object.defineProperty(
    GrowthMarker.prototype,
    'set',
    plan.growth ? markGrowth : { value: async () => undefined },
  );
  const world = new World({ seed, trace });
  const { prng } = world;
  const deployment = new Deployment(world, plan);
  const operator = new Operator(
    deployment,
    new Clients(deployment, prng.fork('clients')),
    prng.fork('operator'),
  );
  deployment.note(JSON.stringify(plan));
  return runToEnd(deployment, () =>
    plan.growth
      ? runGrowth(operator, plan.growth)
      : plan.stateless
        ? runStateless(operator, plan.stateless)
        : runScenario(operator, plan.rounds),
  );
}
