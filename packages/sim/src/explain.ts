/** Runs a seed without a trace. If the run fails, it is repeated with a trace. So tracing costs nothing while runs succeed. */
import type { TraceRecord } from '@cluster/core';
import { withoutUndefined } from '@cluster/core/support';
import { SimulationFailure } from './failure.ts';
import type { TraceAbout } from './world-trace.ts';
import type { World } from './world.ts';

/** The result of a run or, if it failed, the reason and its trace. */
export interface Explained<T> {
  /** The result of the run; undefined when it failed. */
  readonly result: T | undefined;
  readonly failure: SimulationFailure | null;
  /** The failing run's trace, header first; null when the run passed. */
  readonly trace: readonly TraceRecord[] | null;
}

/**
 * @param run builds the world (with a trace if `trace` is true), passes it to `started`, and runs it. It must depend on
 * its seed alone.
 * @param about for the header of the trace.
 */
export function explain<T>(
  run: (trace: boolean, started: (world: World) => void) => T,
  about: TraceAbout = {},
): Explained<T> {
  try {
    return { result: run(false, () => undefined), failure: null, trace: null };
  } catch (error) {
    if (!(error instanceof SimulationFailure)) throw error;
    return { result: undefined, failure: error, trace: traceOfFailure(run, error, about) };
  }
}

function traceOfFailure<T>(
  run: (trace: boolean, started: (world: World) => void) => T,
  failure: SimulationFailure,
  about: TraceAbout,
): readonly TraceRecord[] {
  let world: World | undefined;
  try {
    run(true, (started) => {
      world = started;
    });
  } catch (error) {
    if (!(error instanceof SimulationFailure)) throw error;
  }
  return world?.trace({ note: failure.message, ...withoutUndefined(about) }) ?? [];
}
