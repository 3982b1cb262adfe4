import { Driver, type ProtocolCore, type Typed } from '@cluster/core';
import type { TraceView } from '@cluster/core/support';
import type { NodePorts } from './process.ts';

/**
 * Runs a core, such as a `MachineCore`, in a process of the world. Its steps are in the trace. An error that it throws ends the run.
 *
 * @param execute executes an effect.
 * @returns a function that dispatches an input to the core.
 */
export function runCore<I extends Typed, E extends Typed>(
  { name: node, clock, tracer }: NodePorts,
  core: ProtocolCore<I, E> & { readonly view?: TraceView | undefined },
  execute: (effect: E) => void,
): (input: I) => void {
  const onBug = (error: unknown): never => {
    throw error;
  };
  const view = (): TraceView => core.view ?? {};
  const driver = new Driver<I, E>({ node, name: 'core', core, clock, execute, onBug, tracer, view });
  return (input) => driver.dispatch(input);
}
