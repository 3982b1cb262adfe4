/** What a benchmark says: the same shape for all, for people as a table, for machines as one line of JSON. */
import { type Interval, pairedRatio, quartiles, type Ratio, summarize } from './statistics.ts';

export interface BenchRow {
  readonly case: string;
  readonly unit: string;
  readonly higherIsBetter: boolean;
  readonly ours: number;
  /** What the bare means would give: the least work that does the job. Null where nothing bare could be measured. */
  readonly limit: number | null;
  readonly peers: Readonly<Record<string, number>>;
  /** Where ours and a peer were measured in pairs: how many times as good ours is, with the quartiles. */
  readonly peerRatios?: Readonly<Record<string, Ratio>>;
  /** How much of the limit ours reaches; 1 = at the limit, whichever direction is better. */
  readonly ratioToLimit: number | null;
  /** Where ours and the limit were measured in pairs: the quartiles of the ratio; beside another checkout, the interval of its median. */
  readonly ratioInterval?: readonly [number, number];
  /** Interquartile range of the rounds of ours, as a share of its median. */
  readonly spread: number;
}

/** Something that has to be so, whatever the machine's speed: completion and safety, never a time. */
export interface Expectation {
  readonly what: string;
  readonly held: boolean;
}

export interface BenchResult {
  readonly name: string;
  readonly config: Readonly<Record<string, unknown>>;
  readonly rows: readonly BenchRow[];
  /** What the columns of the limit are called when it is something else, such as ours of another checkout. */
  readonly limitName?: string;
  /** What a reader has to know besides, e.g. which peers are not installed here. */
  readonly notes?: readonly string[];
  /** What the run was expected to show; one that did not hold fails the command. */
  readonly expectations?: readonly Expectation[];
}

/** All runs of one case. */
export interface CaseRuns {
  readonly case: string;
  readonly unit: string;
  readonly higherIsBetter: boolean;
  readonly ours: readonly number[];
  /** One for each of ours; none where nothing was measured beside it. */
  readonly limit: readonly number[];
  readonly peers?: Readonly<Record<string, readonly number[]>>;
  /** What is said of the ratio besides its median. */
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

/** What a table beside another checkout is read for. @param rows with the interval of the median. */
export function slowerThanBefore(rows: readonly BenchRow[]): string {
  const slower = rows.filter(({ ratioInterval }) => ratioInterval !== undefined && ratioInterval[1] < 1);
  if (slower.length === 0) return 'No row is significantly slower than before.';
  return `Slower than before: ${slower.map((row) => row.case).join('; ')}.`;
}

export const ratioToLimit = (ours: number, limit: number, higherIsBetter: boolean): number =>
  higherIsBetter ? ours / limit : limit / ours;

/** A table with one line per case, in Markdown, as the page of the benchmark takes it. Peers that a case lacks are left empty. */
export function benchTable({ rows, limitName = 'baseline' }: BenchResult): string {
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
  const widths = head.map((_, i) => Math.max(3, ...[head, ...lines].map((cells) => (cells[i] ?? '').length)));
  return [head, widths.map((width) => '-'.repeat(width)), ...lines]
    .map((cells) => `| ${cells.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join(' | ')} |`)
    .join('\n');
}

/** All that a benchmark says, for people. */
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
