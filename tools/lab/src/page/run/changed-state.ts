/** Finds the part of a statechart in which a machine has moved last. */
import type { MachineDefinition } from '@cluster/core/internal';
import type { MachineNow } from './moments.ts';
import type { RunLog } from './run-log.ts';
import { activePaths } from './why-not.ts';

/** Limits the search, which is repeated while a run plays. */
const searchedStepsMax = 20_000;

/**
 * The innermost state that a machine has entered last, up to a step, and the index of that step. In a parallel machine, it tells which
 * region has changed. Null if the machine has not changed since it was created.
 */
export function lastEntered(
  log: RunLog,
  until: number,
  node: string,
  { core, machine, instance }: MachineNow,
  definition?: MachineDefinition,
): { readonly path: string; readonly index: number } | null {
  for (let index = until; index >= Math.max(0, until - searchedStepsMax); index--) {
    const step = log.steps[index];
    if (step?.node !== node || step.core !== core) continue;
    const change = step.machines.findLast(
      (one) => one.machine === machine && one.instance === instance && one.from !== one.to,
    );
    if (change === undefined) continue;
    if (change.from === '') return null;
    const entered = activePaths(change.to, definition).difference(activePaths(change.from, definition));
    const path = [...entered].at(-1);
    return path === undefined ? null : { path, index };
  }
  return null;
}
