/** Finds steps by everything that they contain. */
import type { TraceStep } from '@cluster/core';
import { notableOf } from '@cluster/core/internal';
import { changesOf } from './labels.ts';
import type { RunLog } from './run-log.ts';
import { exactTimeOfDay, utcTime } from './times.ts';
import { titleOf } from './titles.ts';

interface Term {
  readonly text: string;
  readonly isExcluded: boolean;
}

/** A term is a word, a "quoted phrase", or `from` with the next word. A leading `!` excludes it. */
function termsOf(query: string): readonly Term[] {
  return [...query.matchAll(/(!?)(?:"([^"]*)"?|(from\s+\S+|\S+))/gi)].map(([, not, phrase, word]) => {
    const text = phrase ?? word?.replace(/\s+/, ' ') ?? '';
    return { text: text.toLowerCase(), isExcluded: not === '!' };
  });
}

/** @returns whether the step at an index matches all terms of the query; null for an empty query. */
export function matcherOf(log: RunLog, query: string): ((index: number) => boolean) | null {
  const terms = termsOf(query);
  if (terms.length === 0) return null;
  const known = texts.get(log) ?? [];
  texts.set(log, known);
  return (index) => {
    const all = (known[index] ??= describe(log, index).toLowerCase());
    return terms.every(({ text, isExcluded }) => all.includes(text) !== isExcluded);
  };
}

/** By run: the searchable text of each step. */
const texts = new WeakMap<RunLog, string[]>();

function describe(log: RunLog, index: number): string {
  const step = log.steps[index] as TraceStep;
  const { seq, at, node, core, input, effects, machines, view } = step;
  const words = [seq, node, titleOf(log, index), ...changesOf(step), core, log.groups.labelOf(core) ?? ''];
  if (log.isReal && at !== undefined) words.push(exactTimeOfDay(at), utcTime(at));
  for (const { machine, instance } of machines) words.push(machine, instance);
  const fields = new Set<string>();
  const events = machines.map(({ event }) => event);
  for (const value of [notableOf(step), input, view, effects, events]) collect(value, '', fields, 0);
  return `${words.join(' ')} ${[...fields].join(' ')}`;
}

const depthMax = 6;
/** Limits the text of a step with a large batch or member list. */
const fieldsMax = 400;

/** Adds each value as `key=value`. */
function collect(value: unknown, key: string, fields: Set<string>, depth: number): void {
  if (value === null || value === undefined || depth > depthMax || fields.size > fieldsMax) return;
  if (typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean')
    fields.add(`${key}=${value}`);
  else if (value instanceof Date) fields.add(`${key}=${utcTime(value.getTime())}`);
  else if (Array.isArray(value) || value instanceof Set)
    for (const item of value) collect(item, key, fields, depth + 1);
  else if (typeof value === 'object' && !ArrayBuffer.isView(value)) {
    if (value instanceof Error) fields.add(`${key}=${value.message}`);
    const { host, port } = value as { readonly host?: unknown; readonly port?: unknown };
    if (typeof host === 'string' && typeof port === 'number') fields.add(`${key}=${host}:${port}`);
    for (const [name, inner] of value instanceof Map ? value : Object.entries(value))
      collect(inner, String(name), fields, depth + 1);
  }
}
