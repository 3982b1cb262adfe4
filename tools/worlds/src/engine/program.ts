/** The entry of the bundle that `build.ts` makes. */
import { World } from '@cluster/sim';
import { type ClusterRun, runToEnd } from '../cluster/run.ts';
import { EngineFleet } from './engine-fleet.ts';
import { drawPlan, type Plan } from './plan.ts';
import { runScenario } from './scenario.ts';

export { drawPlan };

/** Runs one seed. Runs must not overlap. */
export function run(seed: number, trace = false, plan: Plan = drawPlan(seed)): Promise<ClusterRun> {
  const fleet = new EngineFleet(new World({ seed, trace }), plan);
  fleet.note(JSON.stringify(plan));
  const detach = fleet.observer.attach();
  return runToEnd(fleet, () => runScenario(fleet)).finally(detach);
}
