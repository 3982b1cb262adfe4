/** The periods in which a node has reported a slow resource, from its `SLOW` steps. */
import type { RunLog } from '../run-log.ts';
import { brief } from '../brief.ts';
import { duration, latencyText } from '../times.ts';
import { type Cause, type Incident, listed, overlap, type Period, severities, spanOf } from './incident.ts';

const words = {
  disk: { name: 'slow disk', what: 'had a slow disk', figure: 'an fsync of the Raft log took' },
  apply: { name: 'slow apply', what: 'applied the Raft log slowly', figure: 'a batch of entries took' },
  lock: { name: 'write lock', what: 'had a contended write lock', figure: 'requests waited for' },
  queue: { name: 'overloaded', what: 'could not keep up with queries', figure: 'they waited in a queue for' },
  eventLoop: { name: 'slow event loop', what: 'had a slow event loop', figure: 'timers were delayed by' },
} as const;

export type Resource = keyof typeof words;

export const isResource = (name: unknown): name is Resource =>
  typeof name === 'string' && Object.hasOwn(words, name);

export interface SlowPeriod extends Period {
  readonly node: string;
  readonly resource: Resource;
  /** The shard, if the node names one. */
  readonly database: string | undefined;
  /** Such as `last held by a transaction on n2`. */
  readonly holder: string | undefined;
  /** Of its first sample. */
  readonly index: number;
  /** The highest of its samples. */
  readonly latencyMs: number;
  /** Whether the trace lacks its end. */
  readonly isOpen: boolean;
}

/** A node records a sample this often while a resource is slow. */
const sampledEveryMs = 10_000;
/** All samples of a period give the same start, up to the drift between a node's two clocks. */
const sameStartMs = 1000;

export function slowPeriodsOf(log: RunLog): readonly SlowPeriod[] {
  const periods: SlowPeriod[] = [];
  for (const index of log.happenings) {
    const { node = '', input } = log.steps[index] ?? {};
    const { type, resource, isOver, ...figures } = input as Readonly<Record<string, unknown>>;
    if (type !== 'SLOW' || !isResource(resource)) continue;
    const [latencyMs = 0, durationMs = 0, agoMs = 0] = ['latencyMs', 'durationMs', 'agoMs'].map(
      (name) => Number(figures[name]) || 0,
    );
    const database = typeof figures['database'] === 'string' ? brief(figures['database']) : undefined;
    const holder = /(last )?held by .*/.exec(brief(figures['detail'], 300))?.[0];
    const lastSlowMs = log.timeAt(index) - agoMs;
    const fromMs = Math.max(0, lastSlowMs - durationMs);
    const endMs = Math.max(log.timeAt(index), log.timeAt(log.lastOf.get(node) ?? index));
    const isOpen = isOver !== true;
    // Without a further sample, it lasted at most until the next one was due.
    const toMs = isOpen && agoMs < 2000 ? Math.min(endMs, lastSlowMs + sampledEveryMs) : lastSlowMs;
    const at = periods.findLastIndex(
      (one) =>
        one.node === node &&
        one.resource === resource &&
        one.database === database &&
        Math.abs(one.fromMs - fromMs) < sameStartMs,
    );
    const first = periods[at] ?? { node, resource, database, holder, index, fromMs, latencyMs };
    const period = {
      ...first,
      holder: holder ?? first.holder,
      toMs,
      isOpen,
      latencyMs: Math.max(latencyMs, first.latencyMs),
    };
    periods[at === -1 ? periods.length : at] = period;
  }
  return periods;
}

/** Such as `slow disk, 700 ms`. */
export const slowLabel = ({ resource, latencyMs }: SlowPeriod): string =>
  `${words[resource].name}, ${latencyText(latencyMs)}`;

const worstOf = (periods: readonly SlowPeriod[]): SlowPeriod =>
  periods.reduce((a, b) => (b.latencyMs > a.latencyMs ? b : a));

function describe(periods: readonly SlowPeriod[], howLong = ''): string {
  const { resource, latencyMs, holder } = worstOf(periods);
  const nodes = periods.map(({ node }) => node).toSorted();
  const { name, what, figure } = words[resource];
  const overload = resource === 'queue' ? ` (${name})` : '';
  const shards = [...new Set(periods.flatMap(({ database }) => database ?? []))];
  const noun = shards.every((one) => one.startsWith('shard'))
    ? ''
    : shards.length === 1
      ? 'shard '
      : 'shards ';
  const where = shards.length === 0 ? '' : ` in ${noun}${listed(shards)}`;
  const held = holder === undefined ? '' : `, and it was ${holder}`;
  return `${listed(nodes)} ${what}${overload}${where}${howLong}: ${figure} ${nodes.length > 1 ? 'up to ' : ''}${latencyText(latencyMs)}${held}`;
}

/** The resource with the highest latency among these periods. Undefined if there are none. */
export function slowCause(periods: readonly SlowPeriod[]): Cause | undefined {
  if (periods.length === 0) return undefined;
  const { resource, index } = worstOf(periods);
  return { kind: 'slow', index, text: describe(periods.filter((one) => one.resource === resource)) };
}

/** One incident for the nodes at which the same resource was slow at the same time. */
export function slowIncidents(log: RunLog, periods: readonly SlowPeriod[]): readonly Incident[] {
  const groups: [SlowPeriod, ...SlowPeriod[]][] = [];
  for (const period of periods) {
    const group = groups.findLast(
      (all) => all[0].resource === period.resource && overlap(spanOf(all), period),
    );
    if (group === undefined) groups.push([period]);
    else group.push(period);
  }
  return groups.map((group) => {
    const span = spanOf(group);
    const atLeast = group.some(({ isOpen }) => isOpen) ? 'at least ' : '';
    return {
      ...span,
      kind: group[0].resource,
      nodes: [...new Set(group.map(({ node }) => node))],
      index: group[0].index,
      group: log.groups.named(group[0].database),
      text: describe(group, ` for ${atLeast}${duration(span.toMs - span.fromMs)}`),
      severity: severities.serious,
    };
  });
}
