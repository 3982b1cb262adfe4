/** Short texts about steps and values, for the log, the diagram and the tooltips. */
import { printable, type TraceStep } from '@cluster/core';
import { displayStep } from '@cluster/lab';
import { brief } from './brief.ts';
import type { NodeNow } from './moments.ts';
import { type RunLog, unnamed } from './run-log.ts';
import type { Silence } from './silences.ts';
import { mainGroup } from './status.ts';

export { brief };

/** `appendEntries` and `HIGHER_TERM` read as `append entries` and `higher term`. */
export const spaced = (name: string): string =>
  printable(name)
    .replaceAll(/([a-z0-9])([A-Z])/g, '$1 $2')
    .replaceAll('_', ' ')
    .toLowerCase();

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

/** The input that caused the step. */
export function titleOf(log: RunLog, index: number): string {
  const step = displayStep(log.steps[index] as TraceStep);
  const { input } = step;
  if (step.core === 'world') return diversionOf(log, input) ?? happeningOf(input);
  const message = log.messageOf(index);
  if (message !== undefined) {
    // A message without a known kind is named after the input that it became.
    const about = message.about === unnamed ? input.type : message.about;
    return `${spaced(about)} from ${printable(message.from)}`;
  }
  const { from, timer } = input as { readonly from?: unknown; readonly timer?: unknown };
  if (input.type === 'TIMER') return timerTitle(timerName(String(timer)));
  if (typeof from === 'string') return `${spaced(input.type)} from ${printable(from)}`;
  return spaced(input.type);
}

const timerTitle = (name: string): string => (name.endsWith('timeout') ? name : `timer: ${name}`);

/** What a person did to a message: `drop append n1 → n2`. */
function diversionOf(log: RunLog, input: TraceStep['input']): string | undefined {
  const { id, do: what } = input as { readonly id?: number; readonly do?: string };
  const sent = input.type === 'FAULT_message' ? log.message(id ?? 0) : undefined;
  return sent && `${what} ${spaced(sent.about)} ${printable(sent.from)} → ${printable(sent.to)}`;
}

const happenings: Readonly<Record<string, string>> = {
  STARTED: 'starts',
  CRASHED: 'crashes',
  STOPPED: 'stops',
  PAUSED: 'freezes',
  RESUMED: 'resumes',
  BLOCKED: 'has its network I/O blocked',
  UNBLOCKED: 'has its network I/O unblocked',
};

/** What happened to a node or to the network. */
export function happeningOf(input: TraceStep['input']): string {
  // A live node was too busy to send these steps.
  if (input.type === 'MISSED') return `skips ${brief((input as { readonly steps?: unknown }).steps)} steps`;
  if (input.type === 'SILENT') {
    const { since, cores } = input as Partial<Silence>;
    return `${noDataSince(since)} (${brief(cores)})`;
  }
  const known = happenings[input.type];
  if (known !== undefined) return known;
  const { type, ...details } = input as {
    type: string;
    node?: string;
    from?: string;
    to?: string;
    sides?: string[][];
  };
  const name = spaced(type.replace(/^FAULT_/, ''));
  if (details.sides !== undefined)
    return `${name}: ${details.sides.map((side) => side.map(printable).join(' ')).join(' | ')}`;
  if (details.from !== undefined)
    return `${name} ${printable(details.from)} → ${printable(details.to ?? '')}`;
  return details.node === undefined ? name : `${name} ${printable(details.node)}`;
}

/** The time of day of a wall-clock time. */
export const timeOfDay = (ms: number): string => new Date(ms).toLocaleTimeString('en-GB');

/** @param sinceMs the wall-clock time of the last data of a real node; undefined before its first. */
export const noDataSince = (sinceMs: number | undefined): string =>
  sinceMs === undefined ? 'no data yet' : `no data since ${timeOfDay(sinceMs)}`;

/** The changes of a step: those of states, and the most important ones of the view. */
export function changesOf(step: TraceStep): readonly string[] {
  const { machines, view = {} } = displayStep(step);
  const moves = machines
    .filter(({ from, to }) => from !== to && from !== '')
    .map(({ from, to }) => `${spaced(from)} → ${to === '' ? 'removed' : spaced(to)}`);
  const changes = Object.entries(view)
    .filter(([key]) => shownChanges.has(key))
    .map(([key, value]) => `${spaced(key)} ${brief(value)}`);
  return [...new Set([...moves, ...changes])];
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

/** The variable of the style sheet with the colour of a status. */
export function colourOf(status: string): string {
  if (/^(leader|steward)/.test(status)) return '--good';
  if (/candidate|^(taking|joining|lapsed|frozen)/i.test(status)) return '--warm';
  if (/^(down|failed|ended|silent)/.test(status)) return '--faint';
  if (status.startsWith('learner')) return '--violet';
  return '--accent';
}
