/**
 * The faults of a simulated run. They are read from what happened to the nodes and not from the fault script, so a crash that a world
 * triggers itself is listed, and a scripted crash of a node that is already down is not.
 */
import type { TraceStep } from '@cluster/core';
import type { Fields, StoryLine } from './lines.ts';

/** What happens to a node, and the event that ends it. */
const outages: Readonly<Record<string, readonly [text: string, end: string]>> = {
  CRASHED: ['crashes', 'STARTED'],
  STOPPED: ['shuts down', 'STARTED'],
  PAUSED: ['is paused', 'RESUMED'],
  BLOCKED: ['has its network I/O blocked', 'UNBLOCKED'],
};

/** Scripted faults that show as outages, or that end another fault. */
const unlisted = new Set('crash stop restart pause resume block mend heal calm chance'.split(' '));

export function faultsOf(steps: readonly TraceStep[]): readonly StoryLine[] {
  const events = steps.filter(({ core }) => core === 'world');
  return events.flatMap(({ seq, node, input }, index): StoryLine[] => {
    const until = (verb: string, ends: (later: TraceStep) => boolean): string => {
      const end = events.slice(index + 1).find(ends);
      return end === undefined ? '.' : ` (${verb} at ${(end.at ?? end.t).toFixed(1)} ms).`;
    };
    if (Object.hasOwn(outages, input.type)) {
      const [text, end] = outages[input.type] ?? [];
      const verb = end === 'STARTED' ? 'restarts' : 'resumes';
      return [
        {
          seq,
          text: `${node} ${text}${until(verb, (later) => later.node === node && later.input.type === end)}`,
        },
      ];
    }
    const { type, ...details } = input as Fields;
    const name = String(type).replace(/^FAULT_/, '');
    if (name === type || unlisted.has(name)) return [];
    if (restoresDefault(details)) return [];
    const { from, to, sides } = details;
    const heals = ({ input: later }: TraceStep): boolean =>
      ['FAULT_heal', 'FAULT_calm'].includes(later.type) ||
      (later.type === 'FAULT_mend' && (later as Fields)['from'] === from && (later as Fields)['to'] === to);
    if (name === 'cut')
      return [{ seq, text: `The link ${String(from)} → ${String(to)} is cut${until('healed', heals)}` }];
    if (name === 'partition' && Array.isArray(sides)) {
      const text = `The network is partitioned into ${sides.map((side) => [side].flat().join(' ')).join(' | ')}`;
      return [{ seq, text: text + until('healed', heals) }];
    }
    return [{ seq, text: `Fault ${name}: ${describe(details)}.` }];
  });
}

/** Clock drift, slowness, starvation and link faults end with the same fault at its neutral value. */
const restoresDefault = ({ rate, meanMs, stallMs, options }: Fields): boolean =>
  rate === 1 || meanMs === 0 || stallMs === 0 || (options !== undefined && describe(options) === '');

const describe = (value: unknown): string =>
  typeof value === 'object' && value !== null
    ? Object.entries(value)
        .map(([key, inner]) => `${key} ${describe(inner)}`)
        .join(', ')
    : String(typeof value === 'number' ? Number(value.toPrecision(4)) : value);
