/** Short texts about steps and values, for the log, the diagram and the tooltips. */
import type { TraceStep } from '@cluster/core';
import { notableOf } from '@cluster/core/internal';
import { printable } from '@cluster/core/support';
import { brief } from './brief.ts';
import { isSummary } from './gaps.ts';
import { mainGroup } from './groups.ts';
import type { NodeNow } from './moments.ts';

export { brief };

/** `appendEntries` and `HIGHER_TERM` read as `append entries` and `higher term`. */
export const spaced = (name: string): string =>
  printable(name)
    .replaceAll(/([a-z0-9])([A-Z])/g, '$1 $2')
    .replaceAll('_', ' ')
    .toLowerCase()
    .replace(/^pre vote/, 'pre-vote');

const tenths = new Intl.NumberFormat('en-US', { minimumFractionDigits: 1, maximumFractionDigits: 1 });
const thousandths = new Intl.NumberFormat('en-US');

export const milliseconds = (ms: number): string => `${tenths.format(ms)} ms`;

/** A number with commas between its thousands. */
export const grouped = (value: number): string => thousandths.format(value);

/** A timer of a machine is named after its delay; others have a plain name. */
export function timerName(timer: string): string {
  const [, delay] = /xstate\.after\.([^.]+)\./.exec(timer) ?? [];
  return spaced(delay ?? timer.split('/').at(-1) ?? timer);
}

/** The time of day of a wall-clock time. */
export const timeOfDay = (ms: number): string => new Date(ms).toLocaleTimeString('en-GB');

/** @param sinceMs the wall-clock time of the last data of a real node; undefined before its first. */
export const noDataSince = (sinceMs: number | undefined): string =>
  sinceMs === undefined ? 'no data yet' : `no data since ${timeOfDay(sinceMs)}`;

/** The outcome of a step: its error code, the changes of states, and the most important ones of the view. */
export function changesOf(step: TraceStep): readonly string[] {
  if (isSummary(step)) return [];
  const { machines, view = {} } = step;
  const code = notableOf(step)?.code;
  const moves = machines
    .filter(({ from, to }) => from !== to && from !== '')
    .map(({ from, to }) => `${spaced(from)} → ${to === '' ? 'removed' : spaced(to)}`);
  const changes = Object.entries(view)
    .filter(([key]) => shownChanges.has(key))
    .map(([key, value]) => `${spaced(key)} ${brief(value)}`);
  return [...new Set([...(code === undefined ? [] : [printable(code)]), ...moves, ...changes])];
}

const shownChanges = new Set(['term', 'vote', 'commit', 'leader', 'incarnation']);

/** The text under the name of a node. */
export function subtitleOf(node: NodeNow | undefined): string {
  if (node === undefined || !node.isUp) return '';
  const views = [node.views.get(mainGroup), ...node.views.values()];
  for (const [key, label] of [
    ['term', 'term'],
    ['incarnation', 'inc.'],
  ] as const) {
    const value = views.map((view) => view?.[key]).find((one) => typeof one === 'number');
    if (value !== undefined) return `${label} ${value}`;
  }
  return '';
}

/** The variable of the style sheet with the colour of a status. Orange is reserved for what is slow. */
export function colourOf(status: string): string {
  if (/^(leader|leaseController)/.test(status)) return '--good';
  if (/candidate|^(taking|joining)/i.test(status)) return '--violet';
  if (status.startsWith('frozen')) return '--frozen';
  if (status.startsWith('lapsed')) return '--bad';
  if (/^(down|failed|ended|silent)/.test(status)) return '--faint';
  if (status.startsWith('learner')) return '--soft';
  return '--accent';
}

/** Whether a state must not be green, which would make it look healthy. @param state its name or path. */
export const isTroubled = (state: string): boolean =>
  /(^|\.)(down|dead|failed|failing|suspect|degraded|ejected|fenced|halted|lapsed|lost|corrupt|outvoted|diverged|expired)/i.test(
    state,
  );
