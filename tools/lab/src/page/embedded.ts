/** What is embedded in the page: the statecharts of all machines, their source, and the options of the command line. */
import type { Breakpoint } from '@cluster/lab/internal';
import type { BuiltInChart, MachineSources } from './run/source-names.ts';

const embedded = (id: string): unknown => JSON.parse(document.querySelector(id)?.textContent ?? 'null');

/** By machine ID, as in traces. They come after the script of the page, so call this once the document is parsed. */
export const embeddedCharts = (): ReadonlyMap<string, BuiltInChart> =>
  new Map(((embedded('#charts') ?? []) as readonly BuiltInChart[]).map((one) => [one.chart.id, one]));

export const options = (embedded('#options') ?? {}) as {
  readonly live?: readonly string[];
  /** Why the command has left files out. */
  readonly refusals?: readonly string[];
  readonly breakpoints?: readonly Breakpoint[];
};

let parsed: MachineSources | null = null;

/** The sources come last in the file and are parsed on first use, so that they do not delay the first paint. */
export const sources = (): MachineSources =>
  (parsed ??= embedded('#sources') as MachineSources | null) ?? { files: {}, machines: {} };
