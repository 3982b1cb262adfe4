/**
 * Finds lossy and slow links in the probes of the health monitor. A degraded path alone proves nothing about the network: it is also
 * degraded just before and after an outage, and while either node stalls. A probe measures a round trip, so the direction is unknown.
 */
import type { TraceStep } from '@cluster/core';
import type { RunLog } from '../run-log.ts';
import { latencyText } from '../times.ts';
import { type Cause, type Incident, listed, overlap, type Period, severities, spanOf } from './incident.ts';
import type { SlowPeriod } from './slowness.ts';
import type { Stall } from './stalls.ts';

interface Measurement {
  readonly fault: 'loss' | 'latency';
  /** The share of lost packets, or the round trip in milliseconds. */
  readonly value: number;
}

export interface DegradedLink extends Period, Measurement {
  /** In order of name. */
  readonly ends: readonly [string, string];
  /** Of the first probe that shows it. */
  readonly index: number;
}

interface Probe {
  readonly peer?: string;
  readonly roundTripMs?: number | null;
  readonly datagrams?: { readonly sent: number; readonly answered: number };
}

type Figures = Readonly<Record<string, number | undefined>>;

const pathStepOf = ({ machines }: TraceStep): TraceStep['machines'][number] | undefined =>
  machines.find(({ machine }) => machine === 'health.path');

/** What an answered probe of a degraded path confirms. The smoothed figures alone outlast their cause. */
function measurementOf(step: TraceStep): Measurement | undefined {
  const { roundTripMs, datagrams } = step.input as Probe;
  const { event, from } = pathStepOf(step) ?? {};
  const { latencyMs = 0, latencyMaxMs = 0, lossRatio = 0, lossMax = 0 } = (event ?? {}) as Figures;
  if (typeof roundTripMs !== 'number') return undefined;
  if (Math.min(latencyMs, roundTripMs) > latencyMaxMs) return { fault: 'latency', value: roundTripMs };
  // Only lost datagrams can raise the loss of a path that is up when a probe is answered.
  const hasLostDatagrams = from === 'up' || (datagrams !== undefined && datagrams.answered < datagrams.sent);
  return lossRatio > lossMax && hasLostDatagrams ? { fault: 'loss', value: lossRatio } : undefined;
}

const endsOf = (a: string, b: string): DegradedLink['ends'] => (a < b ? [a, b] : [b, a]);

/** A node records a lossy link every 10 s, or later if it is busy. */
const lossRecordedWithinMs = 15_000;

/** The links that `cluster status` has called lossy. Their paths need not be degraded. */
const recordedLossOf = (log: RunLog): readonly DegradedLink[] =>
  log.happenings.flatMap((index): DegradedLink[] => {
    const { node, input } = log.steps[index] as TraceStep;
    const { type, peer, packetLoss: value } = input as Readonly<Record<string, unknown>>;
    if (type !== 'LOSSY' || typeof peer !== 'string' || typeof value !== 'number') return [];
    const fromMs = log.timeAt(index);
    const toMs = Math.min(fromMs + lossRecordedWithinMs, log.timeAt(log.lastOf.get(node) ?? index));
    return [{ ends: endsOf(node, peer), index, fromMs, toMs: Math.max(fromMs, toMs), fault: 'loss', value }];
  });

export function degradedLinksOf(
  log: RunLog,
  stalls: readonly Stall[],
  slow: readonly SlowPeriod[],
): readonly DegradedLink[] {
  const busy = [...stalls, ...slow.filter(({ resource }) => resource === 'eventLoop')];
  const links = [...recordedLossOf(log)];
  /** By observer and peer. */
  const open = new Map<string, DegradedLink>();
  /** The first probe after a start or an outage may only have met a busy peer. It counts until the next one contradicts it. */
  const tentative = new Set<string>();
  for (const [index, step] of log.steps.entries()) {
    const path = pathStepOf(step);
    if (path === undefined) continue;
    const [key, atMs] = [`${step.node}\n${path.instance}`, log.timeAt(index)];
    const measurement = measurementOf(step);
    if (tentative.delete(key) && measurement === undefined) open.delete(key);
    const known = open.get(key);
    if (path.to !== 'degraded') {
      if (known !== undefined) links.push({ ...known, toMs: atMs });
      open.delete(key);
      continue;
    }
    const { peer, roundTripMs } = step.input as Probe;
    if (measurement === undefined || peer === undefined) continue;
    const ends = endsOf(step.node, peer);
    const sentMs = atMs - (roundTripMs ?? 0);
    const delaysProbe = ({ node, fromMs, toMs }: Stall | SlowPeriod): boolean =>
      ends.includes(node) && 2 * (Math.min(atMs, toMs) - Math.max(sentMs, fromMs)) > atMs - sentMs;
    if (busy.some(delaysProbe)) continue;
    const toMs = log.timeAt(log.lastOf.get(step.node) ?? index);
    if (path.from === 'unknown' || path.from === 'down') tentative.add(key);
    open.set(key, { ends, index, fromMs: atMs, toMs, ...known, ...measurement });
  }
  // Both ends measure a link.
  return concurrent([...links, ...open.values()], ({ ends, fault }) => `${ends.join('\n')} ${fault}`).map(
    (group) => ({ ...group[0], ...spanOf(group), value: worstOf(group) }),
  );
}

type Group = [DegradedLink, ...DegradedLink[]];

/** Groups the links that have the same key at the same time. */
function concurrent(links: readonly DegradedLink[], keyOf: (link: DegradedLink) => string): readonly Group[] {
  const byKey = new Map<string, Group[]>();
  for (const link of links.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const groups = byKey.get(keyOf(link)) ?? [];
    byKey.set(keyOf(link), groups);
    const last = groups.at(-1);
    if (last?.some((one) => overlap(one, link)) === true) last.push(link);
    else groups.push([link]);
  }
  return [...byKey.values()].flat();
}

const worstOf = (group: Group): number => Math.max(...group.map(({ value }) => value));
const percent = (share: number): string => `${Math.round(100 * share)}%`;

/** Such as `22% loss` or `320 ms`. */
export const linkLabel = ({ fault, value }: Measurement): string =>
  fault === 'loss' ? `${percent(value)} loss` : latencyText(value);

function describe(group: Group): string {
  const pairs = [...new Set(group.map(({ ends }) => ends.join(' and ')))].toSorted();
  const [between, value] = [`between ${listed(pairs)}`, worstOf(group)];
  if (group[0].fault === 'loss')
    return pairs.length === 1
      ? `link ${between} loses ${percent(value)} of its packets`
      : `links ${between} lose up to ${percent(value)} of their packets`;
  return pairs.length === 1
    ? `link ${between} is slow: a round trip takes ${latencyText(value)}`
    : `links ${between} are slow: a round trip takes up to ${latencyText(value)}`;
}

export const linkCause = (link: DegradedLink): Cause => ({
  kind: 'link',
  index: link.index,
  text: `the ${describe([link])}`,
});

/** One incident for the links that have the same fault at the same time. */
export const linkIncidents = (links: readonly DegradedLink[]): readonly Incident[] =>
  concurrent(links, ({ fault }) => fault).map((group) => ({
    ...spanOf(group),
    kind: 'link',
    nodes: [...new Set(group.flatMap(({ ends }) => ends))],
    index: group[0].index,
    text: `The ${describe(group)}`,
    severity: severities.serious,
  }));

/** What the probes showed when a step changed the state of a path. Empty for any other step. */
export function probesInWords(step: TraceStep): string {
  const { event, to } = pathStepOf(step) ?? {};
  const { lost = 0, latencyMs = 0, latencyMaxMs = 0 } = (event ?? {}) as Figures;
  if (to === undefined) return '';
  if (lost > 1) return `${lost} probes in a row got no response`;
  return latencyMs > latencyMaxMs ? `probes took ${latencyText(latencyMs)}` : 'recent probes got no response';
}
