/** The entry of the bundle that `build.ts` makes. */
import process from 'node:process';
import { setImmediate } from 'node:timers/promises';
import { describeError } from '@cluster/core';
import { SimulationFailure, World } from '@cluster/sim';
import { Clients } from './clients.ts';
import { Deployment } from './deployment.ts';
import { ambient } from './host/ambient.ts';
import { invariants } from './invariants.ts';
import { Operator } from './operator.ts';
import { drawBasicPlan, drawPlan, type Plan } from './plan.ts';
import { runScenario } from './scenario.ts';
import { runStateless } from './stateless.ts';

export { drawBasicPlan, drawPlan };

export interface ClusterRun {
  /** After its end. `broke` is the violation, if there is one. */
  readonly world: World;
  /** The plan of the seed, and then each procedure, fault, failed call and log line. */
  readonly timeline: readonly string[];
}

/** Runs one seed. Runs must not overlap. */
export async function runCluster(
  seed: number,
  trace = false,
  plan: Plan = drawPlan(seed),
): Promise<ClusterRun> {
  const world = new World({ seed, trace });
  const { prng } = world;
  const deployment = new Deployment(world, plan);
  const operator = new Operator(
    deployment,
    new Clients(deployment, prng.fork('clients')),
    prng.fork('operator'),
  );
  const onRejection = (error: unknown): void =>
    world.fail(invariants.noUnhandledRejection, describeError(error));
  const { stackTraceLimit } = Error;
  deployment.note(JSON.stringify(plan));
  const idle = ambient.host;
  ambient.host = () => deployment.host;
  process.on('unhandledRejection', onRejection);
  // The nodes make thousands of errors, whose stacks would take a tenth of the time.
  if (!trace) Error.stackTraceLimit = 0;
  try {
    await deployment.loop.run(
      plan.stateless ? runStateless(operator, plan.stateless) : runScenario(operator, plan.rounds),
    );
  } catch (error) {
    if (!(error instanceof SimulationFailure))
      world.fail('the operator throws no error', describeError(error));
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
    // Node reports unhandled rejections only when its own event loop continues.
    await setImmediate();
    process.off('unhandledRejection', onRejection);
    deployment.dispose();
    ambient.host = idle;
  }
  return { world, timeline: deployment.timeline };
}
