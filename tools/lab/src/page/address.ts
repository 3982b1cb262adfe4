/** Writes what the page shows into its address, and reads it from there, so that a reload or a link returns to it. */
import { type Breakpoint, formatBreakpoint, parseBreakpoint } from '@cluster/lab/internal';
import type { LabSpec } from '@cluster/worlds/lab';
import type { Chapter } from './run/open-run.ts';

/** Steps that the address cannot contain. */
export interface Source {
  /** Traces that are embedded in the page, files that the user has opened, or live nodes. */
  readonly kind: 'embedded' | 'files' | 'live';
  readonly names: readonly string[];
  /** Differs between traces, whatever their names. */
  readonly id: string;
}

export interface SavedRun {
  /** A simulation, or the position of a run among those of the source. */
  readonly of: LabSpec | number;
  /** Default: that of its spec or its files. */
  readonly title?: string | undefined;
  /** The position of the run that it was forked from, or -1 if that is closed; and the step. */
  readonly forked?: readonly [run: number, after: number] | undefined;
  readonly chapters?: readonly Chapter[] | undefined;
}

/** What is selected in the shown run. */
export interface View {
  /** The number of the step; 0: before the first. */
  readonly at?: number | undefined;
  /** How many steps further it is: those about missing data have no number of their own. */
  readonly skip?: number | undefined;
  /** The time, where the step does not tell it. */
  readonly ms?: number | undefined;
  /** The position of the incident that is shown instead of the machines. */
  readonly incident?: number | undefined;
  readonly group?: string | undefined;
  readonly node?: string | undefined;
  readonly machine?: string | undefined;
}

export interface Place {
  readonly source: Source | null;
  readonly runs: readonly SavedRun[];
  /** The position of the run that is shown. */
  readonly shown: number;
  /** The positions of a failing and a passing run that are compared. */
  readonly beside: readonly [broken: number, passing: number] | null;
  readonly view: View;
  readonly breakpoints: readonly Breakpoint[];
}

const numbers = ['at', 'skip', 'ms', 'incident'] as const;
const strings = ['group', 'node', 'machine'] as const;
const kinds = ['embedded', 'files', 'live'] as const;
/** Any other field belongs to the spec of the shown run, as JSON. */
const own = new Set<string>([
  ...'world seed nodes break runs run beside source name id'.split(' '),
  ...numbers,
  ...strings,
]);
/** Chromium refuses a URL of more than 2 MiB. */
const lengthMax = 2_000_000;

export function addressOf(place: Place): string {
  const { source, runs, shown, beside, view, breakpoints } = place;
  const fields = new URLSearchParams();
  const current = runs[shown] as SavedRun;
  if (typeof current.of !== 'number') {
    const { world, seed, nodes, script = [], ...others } = current.of;
    fields.set('seed', String(seed));
    fields.set('world', world);
    if (nodes !== undefined) fields.set('nodes', String(nodes));
    for (const [key, value] of Object.entries(others))
      if (value !== undefined) fields.set(key, JSON.stringify(value));
    if (script.length > 0) fields.set('script', JSON.stringify(script));
  }
  for (const key of [...numbers, ...strings]) if (view[key] !== undefined) fields.set(key, String(view[key]));
  for (const breakpoint of breakpoints) fields.append('break', formatBreakpoint(breakpoint));
  if (source !== null) {
    fields.set('source', source.kind);
    for (const name of source.names) fields.append('name', name);
    if (source.id !== '') fields.set('id', source.id);
  }
  // The spec of the shown run is already there, and the first run of the source is the default.
  const isKnown = typeof current.of !== 'number' || current.of === 0;
  const list = JSON.stringify(isKnown ? runs.with(shown, { ...current, of: undefined as never }) : runs);
  if (shown > 0) fields.set('run', String(shown));
  if (beside !== null) fields.set('beside', JSON.stringify(beside));
  if (list !== '[{}]') fields.set('runs', list);
  const address = `#${fields.toString()}`;
  return address.length <= lengthMax || runs.length === 1
    ? address
    : addressOf({ ...place, runs: [{ ...current, forked: undefined }], shown: 0, beside: null });
}

/** @returns null for an address that names no run. @throws Error that says what is wrong with one that does. */
export function placeIn(address: string): Place | null {
  const fields = new URLSearchParams(address.replace(/^#/, ''));
  if (!fields.has('seed') && !fields.has('source')) return null;
  const invalid = (name: string, what = 'valid'): Error => new Error(`the ${name} in the URL is not ${what}`);
  const number = (name: string): number | undefined => {
    const text = fields.get(name);
    if (text === null) return undefined;
    if (!(name === 'ms' ? /^\d{1,15}(\.\d+)?$/ : /^\d{1,15}$/).test(text))
      throw invalid(name, name === 'ms' ? 'a number' : 'an integer');
    return Number(text);
  };
  const json = (name: string): unknown => {
    try {
      return JSON.parse(fields.get(name) ?? 'null');
    } catch {
      throw invalid(name, 'valid JSON');
    }
  };
  const kind = kinds.find((one) => one === fields.get('source'));
  if (fields.has('source') && kind === undefined) throw invalid('source');
  const source =
    kind === undefined ? null : { kind, names: fields.getAll('name'), id: fields.get('id') ?? '' };
  const spec = {
    ...Object.fromEntries([...fields.keys()].filter((key) => !own.has(key)).map((key) => [key, json(key)])),
    world: fields.get('world') ?? 'raft',
    seed: number('seed'),
    ...(fields.has('nodes') ? { nodes: number('nodes') } : {}),
  } as LabSpec;
  const list = json('runs') ?? [{}];
  if (!Array.isArray(list) || !list.every(isSavedRun)) throw invalid('list of runs');
  const runs = list.map((run) => ({ ...run, of: run.of ?? (fields.has('seed') ? spec : 0) }));
  const shown = number('run') ?? 0;
  if (shown >= runs.length) throw invalid('run', 'in its list of runs');
  if (source === null && runs.some(({ of }) => typeof of === 'number')) throw invalid('list of runs');
  const beside = json('beside');
  if (beside !== null && !isPair(beside)) throw invalid('comparison');
  const view = Object.fromEntries(
    [
      ...numbers.map((key) => [key, number(key)] as const),
      ...strings.map((key) => [key, fields.get(key) ?? undefined] as const),
    ].filter(([, value]) => value !== undefined),
  ) as View;
  return { source, runs, shown, beside, view, breakpoints: fields.getAll('break').map(parseBreakpoint) };
}

const isPair = (value: unknown): value is readonly [number, number] =>
  Array.isArray(value) && value.length === 2 && value.every((one) => Number.isInteger(one));

const isChapter = (value: Partial<Chapter> | null): boolean =>
  typeof value?.atMs === 'number' && typeof value.name === 'string';

/** The simulator validates a spec. */
function isSavedRun(value: unknown): value is Partial<SavedRun> {
  if (typeof value !== 'object' || value === null) return false;
  const { of = 0, title = '', forked = [0, 0], chapters = [] } = value as Record<string, unknown>;
  return (
    (Number.isInteger(of) || (typeof of === 'object' && of !== null)) &&
    typeof title === 'string' &&
    isPair(forked) &&
    Array.isArray(chapters) &&
    chapters.every(isChapter)
  );
}
