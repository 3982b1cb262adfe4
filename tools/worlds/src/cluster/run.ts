/** Runs a scenario of whole nodes on the simulated host. */
import process from 'node:process';
import { setImmediate } from 'node:timers/promises';
import { describeError } from '@cluster/core/support';
import { SimulationFailure, type World } from '@cluster/sim';
import type { Deployment } from './deployment.ts';
import { ambient } from './host/ambient.ts';
import { invariants } from './invariants.ts';

export interface ClusterRun {
  /** After its end. `broke` is the violation, if there is one. */
  readonly world: World;
  /** The plan of the seed, and then each procedure, fault, failed call and log line. */
  readonly timeline: readonly string[];
}

/** Runs must not overlap. */
export async function runToEnd(deployment: Deployment, scenario: () => Promise<void>): Promise<ClusterRun> {
  const { loop, timeline, world } = deployment;
  const onRejection = (error: unknown): void =>
    world.fail(invariants.noUnhandledRejection, describeError(error));
  const { stackTraceLimit } = Error;
  const idle = ambient.host;
  ambient.host = () => deployment.host;
  process.on('unhandledRejection', onRejection);
  // The nodes make thousands of errors, whose stacks would take a tenth of the time.
  if (world.tracer === undefined) Error.stackTraceLimit = 0;
  try {
    await loop.run(scenario());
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
  return { world, timeline };
}
