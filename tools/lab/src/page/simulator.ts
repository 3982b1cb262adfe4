/**
 * Loads the simulator with all protocols. It is several times as large as the page, which does not need it to show
 * itself or a trace. So it is a separate script, which runs only after the page has been shown.
 */
import { signal } from '@preact/signals';
import type { TraceBreak } from '@cluster/core/support';
import type * as lab from '@cluster/worlds/lab';
import type { LabSpec, WatchedRun } from '@cluster/worlds/lab';

type Lab = typeof lab;

declare global {
  var clusterLabSimulator: Lab | undefined;
  /** The user's files, each with a function that runs it. `cluster-lab` bundles them. */
  var clusterLabModules:
    | readonly (readonly [file: string, load: () => Record<string, unknown>])[]
    | undefined;
  /** The packages that the user's files share with the simulator, by name. */
  var clusterLabPackages: Readonly<Record<string, object>> | undefined;
  /** Why files of the user could not be loaded. */
  var clusterLabProblems: string[] | undefined;
}

/** The worlds and planted bugs that can be run. Until the simulator is loaded, there is only a placeholder. */
export const simulator = signal<Pick<Lab, 'watchedWorlds' | 'mutants'> & Partial<Pick<Lab, 'hasWorld'>>>({
  watchedWorlds: ['raft'],
  mutants: {},
});

/** How a run ended that was tried in a worker. */
export interface CourseEnd {
  readonly broke: TraceBreak | null;
  /** Why it could not be tried; null: it could. */
  readonly error: string | null;
}

let loading: Promise<Lab> | null = null;
let text = '';

/** The script of the simulator, for workers. */
export const simulatorText = (): string => text;

/** Resolves when runs can be opened. */
export const simulatorLoaded = (): Promise<Lab> => (loading ??= load());

/** Resolves when the large scripts, which come after that of the page, have been parsed. */
export async function parsed(): Promise<void> {
  if (document.readyState === 'loading')
    await new Promise((resolve) => addEventListener('DOMContentLoaded', resolve, { once: true }));
}

async function load(): Promise<Lab> {
  await parsed();
  const element = document.querySelector('#simulator');
  // Waits until the page has been painted.
  await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
  text = `${document.querySelector('#modules')?.textContent ?? ''}\n${element?.textContent ?? ''}`;
  const script = document.createElement('script');
  script.textContent = text;
  document.head.append(script);
  script.remove();
  element?.remove();
  const { ownRuns, watchedWorlds, mutants, hasWorld } = loaded();
  simulator.value = { watchedWorlds: [...ownRuns.keys(), ...watchedWorlds], mutants, hasWorld };
  return loaded();
}

function loaded(): Lab {
  const { clusterLabSimulator } = globalThis;
  if (clusterLabSimulator === undefined) throw new Error('the simulator of this page is corrupt');
  return clusterLabSimulator;
}

/** The worlds and machines that the user has given. */
export const ownRuns = (): Lab['ownRuns'] => globalThis.clusterLabSimulator?.ownRuns ?? new Map();

/** Uses a simulator that is already loaded, e.g. in tests. */
export function useSimulator(lab: Lab): void {
  globalThis.clusterLabSimulator = lab;
  loading = Promise.resolve(lab);
}

/** Opens a simulated run. To be called only after the simulator was loaded. */
export const openRun = (spec: LabSpec): WatchedRun => loaded().openWatched(spec);

/** The same, and waits for a run that cannot be continued event by event. */
export async function openWhole(spec: LabSpec): Promise<WatchedRun> {
  const run = openRun(spec);
  await run.ended;
  return run;
}
