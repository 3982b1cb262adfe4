/** Whether the open run can be repeated with other choices, which faults, futures and the turning point need. */
import type { OpenRun } from './run/open-run.ts';
import { simulator } from './simulator.ts';

/** Why a run cannot be forked, as a sentence; null if it can. */
export function whyNotForkable({ live, log, spec }: OpenRun): string | null {
  if (live !== null) return null;
  if (log.isReal)
    return 'Real nodes cannot be forked. If they were inspected, continue in the simulator first.';
  if (spec === null) return 'This trace cannot be forked: it does not say how to repeat its simulation.';
  const { hasWorld } = simulator.value;
  if (hasWorld === undefined) return 'The simulator is still loading.';
  if (hasWorld(spec)) return null;
  return `To fork this trace, also pass its world: npx cluster-lab ./${spec.file ?? `${spec.world}.ts`} TRACE`;
}
