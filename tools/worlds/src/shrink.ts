/**
 * Shrinks a failing seed: it runs the same seed with fewer faults, as long as the same invariant breaks.
 *
 * The seed still decides everything else, so a shorter script is another run, and most of these do not fail. fast-check
 * searches for one that does. In the end, only those faults are left that the bug needs.
 */
import { type ScriptedFault, SimulationFailure, type World } from '@cluster/sim';
import * as fc from 'fast-check';
import { Selection } from './selection.ts';
import type { WorldKind } from './world-kind.ts';

export interface Shrunk {
  /** How many faults the seed had drawn. */
  readonly from: number;
  /** The faults that are left, in order of time. */
  readonly script: readonly ScriptedFault[];
  /** Their numbers among those that the seed had drawn. */
  readonly chosen: readonly number[];
  /** How many runs the search took. */
  readonly runs: number;
  /** Gives a new world of the seed the shorter script. */
  readonly prepare: (world: World) => void;
}

/** The most runs that a search may take. A run takes from a hundredth of a second up to a second. */
export const shrinkRunsMax = 200;

/** @returns null when the seed does not break the invariant, or breaks it without any fault. */
export function shrink(
  kind: WorldKind,
  seed: number,
  invariant: string,
  runsMax: number = shrinkRunsMax,
): Shrunk | null {
  const whole = new Selection(null);
  if (invariantBroken(kind, seed, whole) !== invariant || whole.offered === 0) return null;
  let best = whole;
  let runs = 1;
  const holds = (chosen: readonly number[]): boolean => {
    // No runs are left: the shortest script so far is the result.
    if (runs === runsMax) return true;
    runs++;
    const selection = new Selection(new Set(chosen));
    if (invariantBroken(kind, seed, selection) !== invariant) return true;
    best = selection;
    return false;
  };
  const all = Array.from({ length: whole.offered }, (_, i) => i);
  const subsets = fc.subarray(all);
  let failing: fc.Value<number[]> | undefined = new fc.Value(all, undefined);
  while (failing !== undefined)
    failing = subsets.shrink(failing.value, failing.context).find(({ value }) => !holds(value));
  const { kept, chosen } = best;
  const prepare = (world: World): void => new Selection(chosen).attach(world);
  const script = kept.toSorted((a, b) => a.atMs - b.atMs);
  return { from: whole.offered, script, chosen: [...(chosen ?? all)], runs, prepare };
}

function invariantBroken(kind: WorldKind, seed: number, selection: Selection): string | null {
  try {
    kind.run(seed, { trace: false, started: (world) => selection.attach(world) });
    return null;
  } catch (error) {
    if (error instanceof SimulationFailure) return error.invariant;
    throw error;
  }
}

/** A line for each fault. */
export const renderScript = (script: readonly ScriptedFault[]): string =>
  script
    .map(
      ({ atMs, type, ...details }) =>
        `${atMs.toFixed(1).padStart(10)} ms  ${type}  ${JSON.stringify(details)}\n`,
    )
    .join('');
