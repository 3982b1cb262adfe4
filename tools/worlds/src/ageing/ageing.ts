/** Finds what grows with uptime: it compares a simulated cluster with itself at ten times the age. */
import { fileURLToPath } from 'node:url';
import { buildOnSimulatedHost, type Patch } from '../cluster/build.ts';
import { scalingPatches } from './limits.ts';
import type * as program from './program.ts';

export interface AgeingOptions {
  /** The age of the first measurement. */
  readonly rounds: number;
  /** Plants a bug. */
  readonly patches?: readonly Patch[];
}

export interface AgeingResult {
  /** All sizes at the end. */
  readonly sizes: program.Sizes;
  /** The two sizes of everything that has grown. */
  readonly grown: Readonly<Record<string, readonly [young: number, old: number]>>;
}

/** The files of all simulated processes that have not been garbage-collected, including the ended ones. */
const sharedByProcesses = 'module (byFile)';

/** A bounded table may be at any point between two sweeps. One entry more in each round exceeds this after 30 rounds. */
const allowedAfter = (size: number): number => 2 * size + 10;

export async function runAgeing({ rounds, patches = [] }: AgeingOptions): Promise<AgeingResult> {
  const entry = fileURLToPath(new URL('program.ts', import.meta.url));
  const { age } = await buildOnSimulatedHost<typeof program>(entry, {
    patches: [...scalingPatches, ...patches],
  });
  const [young, sizes] = (await age([rounds, 10 * rounds])) as [program.Sizes, program.Sizes];
  const grown = [...sizes]
    .map(([name, size]) => [name, [young.get(name) ?? 0, size]] as const)
    .filter(([name, [before, size]]) => size > allowedAfter(before) && name !== sharedByProcesses);
  return { sizes, grown: Object.fromEntries(grown) };
}
