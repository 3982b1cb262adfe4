/** Groups the stalls of a node into series. */
import { duration } from '../times.ts';
import { type Cause, type Incident, type NodePeriod, severities, spanOf } from './incident.ts';

export interface Stall extends NodePeriod {
  /** Of the step at which it begins. */
  readonly index: number;
  readonly ms: number;
}

/** A shorter stall is minor. */
const longStallMs = 500;
/** After a longer pause, a stall begins another series. */
const pauseMsMax = 60_000;

/** A stall and its repetitions: the nearby stalls of the same node that are at least half as long. */
function seriesOf(stall: Stall, all: readonly Stall[]): readonly Stall[] {
  let series: Stall[] = [];
  for (const one of all.filter(({ node, ms }) => node === stall.node && 2 * ms >= stall.ms)) {
    if (one.fromMs - (series.at(-1) ?? one).toMs <= pauseMsMax) series.push(one);
    else if (one.index > stall.index) break;
    else series = [one];
  }
  return series;
}

function howOften(series: readonly Stall[]): string {
  const { fromMs, toMs } = spanOf(series);
  return `${series.length} times in ${duration(toMs - fromMs)}`;
}

export function stallCause(stall: Stall, all: readonly Stall[]): Cause {
  const stalls = seriesOf(stall, all);
  const repeats = stalls.length > 1 ? ` (it stalled ${howOften(stalls)})` : '';
  const text = `${stall.node} stalled for ${duration(stall.ms)}: its event loop did not run${repeats}`;
  return { kind: 'stall', index: stall.index, text, stalls };
}

/** One incident for each series with a long stall, and one for all other stalls of a node. */
export function stallIncidents(all: readonly Stall[]): readonly Incident[] {
  const incidents: Incident[] = [];
  const left = new Set(all);
  for (const longest of all.toSorted((a, b) => b.ms - a.ms)) {
    if (!left.has(longest)) continue;
    const { node, index, ms } = longest;
    const own = [...left].filter((one) => one.node === node);
    const stalls = ms < longStallMs ? own : seriesOf(longest, own);
    for (const one of stalls) left.delete(one);
    const text = `${node} stalled ${stalls.length > 1 ? `${howOften(stalls)}, for up to` : 'for'} ${duration(ms)}`;
    const severity = ms < longStallMs ? severities.minor : severities.warning;
    incidents.push({ kind: 'stall', nodes: [node], ...spanOf(stalls), index, text, severity, stalls });
  }
  return incidents;
}
