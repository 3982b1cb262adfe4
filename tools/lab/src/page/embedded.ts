/** What is embedded in the page: the statecharts of all machines, their source, and the options of the command line. */
import type { Chart } from '@cluster/diagrams/chart';
import type { Breakpoint } from '@cluster/lab';
import type { MachineSources } from './run/source-names.ts';

const embedded = (id: string): unknown => JSON.parse(document.querySelector(id)?.textContent ?? 'null');
const list = (embedded('#charts') ?? []) as readonly Chart[];

/** The statecharts by machine ID, as in traces. */
export const charts: ReadonlyMap<string, Chart> = new Map(list.map((chart) => [chart.id, chart]));

export const options = (embedded('#options') ?? {}) as {
  readonly live?: readonly string[];
  readonly breakpoints?: readonly Breakpoint[];
};

let parsed: MachineSources | null = null;

/** The sources come last in the file and are parsed on first use, so that they do not delay the first paint. */
export const sources = (): MachineSources =>
  (parsed ??= embedded('#sources') as MachineSources | null) ?? { files: {}, machines: {} };
