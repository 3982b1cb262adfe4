/** A benchmark's result: the same shape for all, as a table for people and as one line of JSON for programs. */
import {
  type Interval,
  medianInterval,
  pairedRatio,
  quartiles,
  type Ratio,
  summarize,
} from './statistics.ts';

export interface BenchRow {
  readonly case: string;
  readonly unit: string;
  readonly higherIsBetter: boolean;
  readonly ours: number;
  /** The baseline: the least work that does the job. Null if no baseline could be measured. */
  readonly limit: number | null;
  readonly peers: Readonly<Record<string, number>>;
  /** Where ours and a peer were measured in pairs: how many times as good ours is, with the quartiles. */
  readonly peerRatios?: Readonly<Record<string, Ratio>>;
  /** Fraction of the baseline that ours reaches; 1 = equal, whichever direction is better. */
  readonly ratioToLimit: number | null;
  /**
   * If ours and the baseline were measured in pairs: the quartiles of the ratio; against another checkout, the confidence interval
   * of its median.
   */
  readonly ratioInterval?: readonly [number, number];
  /** Interquartile range of the rounds of ours, as a share of its median. */
  readonly spread: number;
}

/** A condition that must hold whatever the machine's speed: completion and safety, never a time. */
export interface Expectation {
  readonly what: string;
  readonly held: boolean;
}

export interface BenchResult {
  readonly name: string;
  readonly config: Readonly<Record<string, unknown>>;
  readonly rows: readonly BenchRow[];
  /** The heading of the baseline columns when the baseline is something else, such as another checkout. */
  readonly limitName?: string;
  /** The rows in Markdown, for a benchmark that has columns of its own. */
  readonly table?: string;
  /** What a reader has to know besides, e.g. which peers are not installed here. */
  readonly notes?: readonly string[];
  /** What the run was expected to show; one that did not hold fails the command. */
  readonly expectations?: readonly Expectation[];
}

/** What one part of a benchmark adds to its result. */
export interface Measured {
  readonly rows: readonly BenchRow[];
  readonly expectations?: readonly Expectation[];
}

export const combined = (parts: readonly Measured[]): Required<Measured> => ({
  rows: parts.flatMap(({ rows }) => rows),
  expectations: parts.flatMap(({ expectations = [] }) => expectations),
});

type RowDetails = Partial<Pick<BenchRow, 'higherIsBetter' | 'limit' | 'peers' | 'spread'>>;

/** A row whose figures were not measured in pairs. By default less is better, there is no baseline or peer, and there was one run. */
export const plainRow = (
  name: string,
  unit: string,
  ours: number,
  { higherIsBetter = false, limit = null, peers = {}, spread = 0 }: RowDetails = {},
): BenchRow => ({
  case: name,
  unit,
  higherIsBetter,
  ours,
  limit,
  peers,
  ratioToLimit: limit === null ? null : ratioToLimit(ours, limit, higherIsBetter),
  spread,
});

/** A {@link plainRow} with the median and the spread of several runs. */
export function medianRow(
  name: string,
  unit: string,
  runs: readonly number[],
  details?: RowDetails,
): BenchRow {
  const { median, spread } = summarize(runs);
  return plainRow(name, unit, median, { ...details, spread });
}

/** All runs of one case. */
export interface CaseRuns {
  readonly case: string;
  readonly unit: string;
  readonly higherIsBetter: boolean;
  readonly ours: readonly number[];
  /** One per run of ours; empty if there is no baseline. */
  readonly limit: readonly number[];
  readonly peers?: Readonly<Record<string, readonly number[]>>;
  /** The interval reported with the median ratio. */
  readonly interval?: Interval;
}

export function pairedRow({ ours, limit, peers = {}, interval = quartiles, ...names }: CaseRuns): BenchRow {
  const { median, spread } = summarize(ours);
  const ratio = limit.length === 0 ? null : pairedRatio(ours, limit, names.higherIsBetter, interval);
  // A peer that has left out rounds has no pairs, and a round that has measured nothing has no ratio.
  const paired = Object.entries(peers).filter(
    ([, runs]) => runs.length === ours.length && Math.min(...ours, ...runs) > 0,
  );
  return {
    ...names,
    ours: median,
    limit: ratio === null ? null : summarize(limit).median,
    peers: Object.fromEntries(Object.entries(peers).map(([peer, runs]) => [peer, summarize(runs).median])),
    peerRatios: Object.fromEntries(
      paired.map(([peer, runs]) => [peer, pairedRatio(ours, runs, names.higherIsBetter)]),
    ),
    ratioToLimit: ratio?.median ?? null,
    ...(ratio === null ? {} : { ratioInterval: ratio.interval }),
    spread,
  };
}

/** A figure that each run yields, and the row that reports it. */
export interface Figure<Sample> {
  readonly case: string;
  readonly unit: string;
  readonly higherIsBetter: boolean;
  /** Undefined for a contender that does not have this figure. */
  readonly read: (sample: Sample) => number | undefined;
}

/** A figure of which more is better. */
export const rate = <Sample>(name: string, unit: string, read: Figure<Sample>['read']): Figure<Sample> => ({
  case: name,
  unit,
  higherIsBetter: true,
  read,
});

/** A figure of which less is better. */
export const cost = <Sample>(name: string, unit: string, read: Figure<Sample>['read']): Figure<Sample> => ({
  ...rate(name, unit, read),
  higherIsBetter: false,
});

/** The runs of each contender, one for each round. */
export type Samples<Sample> = Readonly<Record<string, readonly Sample[]>>;

/**
 * A row for each figure, which compares `ours` with the baseline round by round. All other contenders are peers.
 * @param baseline the name of a contender. `before` is another checkout, whose ratio gets a confidence interval.
 */
export function comparedRows<Sample>(
  { ours = [], ...others }: Samples<Sample>,
  baseline: string,
  figures: readonly Figure<Sample>[],
): BenchRow[] {
  return figures.map(({ read, ...names }) => {
    const valuesOf = (runs: readonly Sample[]): number[] => runs.flatMap((run) => read(run) ?? []);
    const measured = Object.entries(others)
      .map(([name, runs]) => [name, valuesOf(runs)] as const)
      .filter(([, values]) => values.length > 0);
    const { [baseline]: limit = [], ...peers } = Object.fromEntries(measured);
    const interval = baseline === 'before' ? medianInterval : quartiles;
    return pairedRow({ ...names, ours: valuesOf(ours), limit, peers, interval });
  });
}

/** The notes of a result, and its headings if the baseline is another checkout. */
export function annotations(
  rows: readonly BenchRow[],
  notes: readonly string[],
  beside: string | undefined,
): Pick<BenchResult, 'limitName' | 'notes'> {
  if (beside !== undefined) return { limitName: 'before', notes: [...notes, slowerThanBefore(rows)] };
  return notes.length === 0 ? {} : { notes };
}

/** The note about a peer that is not installed. @throws Error in CI, which has to install it. */
export function skippedPeer(peer: string, program = peer): string {
  const why = `${program} is not installed here`;
  if (process.env['CI'] !== undefined) throw new Error(`The peer ${peer} is missing: ${why}.`);
  return `1 peer skipped: ${peer}, because ${why}.`;
}

export const clientsOf = (count: number): string => `${count} ${count === 1 ? 'client' : 'clients'}`;

/** The rows that are slower than in the other checkout. @param rows with the confidence interval of the median. */
export function slowerThanBefore(rows: readonly BenchRow[]): string {
  const slower = rows.filter(({ ratioInterval }) => ratioInterval !== undefined && ratioInterval[1] < 1);
  if (slower.length === 0) return 'No row is significantly slower than before.';
  return `Slower than before: ${slower.map((row) => row.case).join('; ')}.`;
}

export const ratioToLimit = (ours: number, limit: number, higherIsBetter: boolean): number =>
  higherIsBetter ? ours / limit : limit / ours;

/** A table with one line per case, in Markdown, as the page of the benchmark takes it. Peers that a case lacks are left empty. */
export function benchTable({ rows, limitName = 'baseline', table }: BenchResult): string {
  if (table !== undefined) return table;
  const peers = [...new Set(rows.flatMap((row) => Object.keys(row.peers)))];
  const head = ['case', 'unit', 'ours', '±', limitName, `of ${limitName}`, ...peers];
  const lines = rows.map((row) => [
    row.case,
    `${row.unit}, ${row.higherIsBetter ? 'more' : 'less'} is better`,
    figure(row.ours),
    `${Math.round(row.spread * 50)}%`,
    row.limit === null ? '-' : figure(row.limit),
    ratio(row),
    ...peers.map((peer) => {
      const value = row.peers[peer];
      if (value === undefined) return '';
      const paired = row.peerRatios?.[peer];
      if (paired !== undefined)
        return `${figure(value)} (ours ${paired.median.toFixed(2)}x, ${range(paired.interval)})`;
      const times = row.higherIsBetter ? row.ours / value : value / row.ours;
      return Number.isFinite(times) ? `${figure(value)} (ours ${times.toFixed(1)}x)` : figure(value);
    }),
  ]);
  return markdownTable(head, lines);
}

export function markdownTable(head: readonly string[], lines: readonly (readonly string[])[]): string {
  const widths = head.map((_, i) => Math.max(3, ...[head, ...lines].map((cells) => (cells[i] ?? '').length)));
  return [head, widths.map((width) => '-'.repeat(width)), ...lines]
    .map((cells) => `| ${cells.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join(' | ')} |`)
    .join('\n');
}

/** The full result in human-readable form. */
export function renderBench(result: BenchResult): string {
  const { name, config, notes = [], expectations = [] } = result;
  return [
    `bench ${name}`,
    `configuration: ${JSON.stringify(config)}`,
    '',
    benchTable(result),
    '',
    ...notes.map((note) => `${note}\n`),
    ...expectations.map(({ what, held }) => `${held ? 'held' : 'DID NOT HOLD'}: ${what}`),
    '',
  ].join('\n');
}

function ratio({ ratioToLimit: share, ratioInterval: interval }: BenchRow): string {
  if (share === null) return '-';
  if (interval === undefined) return share.toFixed(2);
  return `${share.toFixed(2)} (${range(interval)})`;
}

const range = ([low, high]: readonly [number, number]): string => `${low.toFixed(2)}-${high.toFixed(2)}`;

/** Three significant digits. */
export const figure = (value: number): string =>
  value >= 100 ? String(Math.round(value)) : String(Number(value.toPrecision(3)));
