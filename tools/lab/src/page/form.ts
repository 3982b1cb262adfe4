/** The settings for the next run, as chosen in the toolbar. */
import { signal } from '@preact/signals';
import type { LabSpec } from '@cluster/worlds/lab';
import { grouped, spaced } from './run/labels.ts';
import { dayAndTime } from './run/times.ts';
import type { OpenRun } from './run/open-run.ts';
import { ownRuns, simulator } from './simulator.ts';

export const world = signal('raft');
export const nodes = signal(5);
export const seed = signal(1);
/** The name of a planted bug; empty: none. */
export const bug = signal('');
export const hasFaults = signal(false);
/** The settings are hidden while a trace or live nodes are shown, unless the user asks for them. */
export const isFormAsked = signal(false);

const subjects: Readonly<Record<string, string>> = {
  raft: 'consensus',
  swim: 'membership and failure detection',
  transport: 'messages and streams between nodes',
  manager: 'leases, sessions and transactions together',
  bootstrap: 'cluster bootstrap',
  autopilot: 'automatic voter management',
  'write-queue': 'interactive transactions under the database lock',
  balancer: 'load balancing',
  transactions: 'two-phase commit',
  sessions: 'single-owner sessions',
  restarts: 'a rolling restart',
  leases: 'distributed locks',
};

/** What the settings of the toolbar mean, in a sentence each. */
export const meaningOfForm = (): string => {
  if (ownRuns().get(world.value)?.machine)
    return `${world.value}: a machine of your own. Its events are buttons.`;
  if (Number.isNaN(seed.value)) return 'Enter a seed: an integer, 0 or higher.';
  return [
    `${world.value}: ${subjects[world.value] ?? 'a world of your own'}.`,
    hasFaults.value ? `Seed ${seed.value} also generates faults.` : 'Only the faults that you inject occur.',
    bug.value === '' ? 'It runs the production code.' : `Planted bug: ${spaced(bug.value)}.`,
  ].join(' ');
};

/** What a run is that the toolbar's settings do not describe; null for a run that was started from them. */
export function meaningOfRun({ live, log, spec, connections }: OpenRun): string | null {
  const { nodes: names, endMs, gaps, header } = log;
  const who = names.length > 6 ? `${grouped(names.length)} nodes` : names.join(', ');
  if (live !== null)
    return spec?.from === undefined ? null : `Simulation of ${who}, continued from their checkpoints.`;
  if (connections.value !== null) return `Live: ${who}; ${connections.value}.`;
  if (log.isReal) {
    const period = `Trace of ${who}, recorded from ${dayAndTime(log, 0)} to ${dayAndTime(log, endMs)}.`;
    if (gaps.length === 0) return period;
    const completeMs = gaps.reduce((latest, { toMs }) => Math.max(latest, toMs), 0);
    return `${period} Hatched periods before ${dayAndTime(log, completeMs)} cannot be stepped through.`;
  }
  if (spec !== null) return `Trace of a simulation: ${titleOfSpec(spec)}.`;
  return header.seed === undefined ? `Trace of ${who}.` : `Trace of a simulation with seed ${header.seed}.`;
}

export const specOfForm = (): LabSpec => ({
  world: world.value,
  seed: seed.value,
  // With faults, the seed also decides the number of nodes, as in `pnpm sim`.
  ...(hasFaults.value ? { faults: true } : { nodes: nodes.value }),
  ...(bug.value === '' ? {} : { mutant: bug.value }),
});

/** Shows the settings of an open run in the toolbar. */
export function fillForm(spec: LabSpec): void {
  if (spec.from !== undefined || !simulator.value.watchedWorlds.includes(spec.world)) return;
  world.value = spec.world;
  seed.value = spec.seed;
  nodes.value = spec.nodes ?? nodes.value;
  bug.value = spec.mutant ?? '';
  hasFaults.value = spec.faults !== undefined && spec.faults !== false;
}

export const titleOfSpec = ({ world, seed, mutant }: LabSpec): string =>
  `${world}, seed ${seed}${mutant === undefined ? '' : `, ${spaced(mutant)}`}`;
