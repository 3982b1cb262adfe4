/** The whole of one incident: a row for each node, with its Raft role and what was wrong with it. A click moves the ring to that time. */
import { computed } from '@preact/signals';
import type { JSX, TargetedMouseEvent } from 'preact';
import { report, shortList, shownIncident } from '../report.ts';
import { linkLabel } from '../run/incidents/degraded-links.ts';
import {
  type BrokenLink,
  type Incident,
  listed,
  overlap,
  type Period,
  spanOf,
} from '../run/incidents/incident.ts';
import { isResource, slowLabel } from '../run/incidents/slowness.ts';
import { colourOf, spaced, timeOfDay } from '../run/labels.ts';
import type { RunLog } from '../run/run-log.ts';
import { duration, timeIn } from '../run/times.ts';
import { seekTime, timeMs } from '../state.ts';
import { shortNames } from './short-names.ts';

interface Bar extends Period {
  readonly text: string;
  /** The variable of its colour. */
  readonly paint: string;
}

/** Of a larger cluster, only nodes with a bar have a row. */
const rowsMax = 7;
const lanesMax = 2;
const marginMsMin = 2000;
const tickStepsMs = [1, 2, 5, 10, 30, 60, 300, 900, 3600, 21_600, 86_400].map((seconds) => 1000 * seconds);
const ticksMax = 12;
/** A narrower bar has only a tooltip. */
const labelledPercentMin = 4;

function windowOf(log: RunLog, incident: Incident): Period {
  const { fromMs, toMs } = spanOf([
    incident,
    ...(incident.cause?.links ?? []),
    ...(incident.cause?.stalls ?? []),
  ]);
  const marginMs = Math.max(marginMsMin, (toMs - fromMs) / 6);
  return {
    fromMs: Math.max(0, fromMs - marginMs),
    toMs: Math.max(fromMs + 1, Math.min(log.endMs, toMs + marginMs)),
  };
}

function rolesOf(log: RunLog, node: string): readonly Bar[] {
  if (!log.nodes.includes(node)) return [{ fromMs: 0, toMs: log.endMs, text: 'no trace', paint: '--faint' }];
  return log.statusesOf(node).map(({ index, status, stallMs }, at, all) => ({
    fromMs: log.timeAt(index),
    toMs: log.timeAt(all[at + 1]?.index ?? log.length - 1),
    text:
      stallMs === undefined
        ? status === 'silent'
          ? 'no data'
          : spaced(status)
        : `stalled for ${duration(stallMs)}`,
    paint: colourOf(status),
  }));
}

/** Links that are broken at the same time share a bar. */
function linkBarsOf(node: string, links: readonly BrokenLink[]): readonly Bar[] {
  const groups: [BrokenLink, ...BrokenLink[]][] = [];
  for (const link of links) {
    if (link.from !== node && (link.to !== node || link.isOneWay)) continue;
    const group = groups.find(([first]) => first.isOneWay === link.isOneWay && overlap(first, link));
    if (group === undefined) groups.push([link]);
    else group.push(link);
  }
  return groups.map((group) => {
    const peers = listed(group.map(({ from, to }) => (from === node ? to : from)).toSorted());
    const text = group[0].isOneWay ? `packets to ${peers} are lost` : `no contact with ${peers}`;
    return { ...spanOf(group), text, paint: '--bad' };
  });
}

function troublesOf(node: string): readonly Bar[] {
  const { slow = [], links = [], degraded = [] } = report.value ?? {};
  const stalls = shownIncident.value?.stalls ?? shownIncident.value?.cause?.stalls ?? [];
  const incidents = new Set([shownIncident.value ?? [], shortList.value].flat());
  return [
    ...slow
      .filter((one) => one.node === node)
      .map((one) => ({ ...one, text: slowLabel(one), paint: '--warm' })),
    ...stalls
      .filter((one) => one.node === node)
      .map((one) => ({ ...one, text: duration(one.toMs - one.fromMs), paint: '--frozen' })),
    ...linkBarsOf(node, links),
    ...degraded
      .filter(({ ends }) => ends.includes(node))
      .map((link) => ({
        ...link,
        text: `link to ${link.ends.find((end) => end !== node)}: ${linkLabel(link)}`,
        paint: link.fault === 'loss' ? '--bad' : '--warm',
      })),
    ...[...incidents]
      .filter((one) => !isResource(one.kind) && (one.kind !== 'routing' || one === shownIncident.value))
      .filter(({ kind, nodes }) => kind !== 'link' && kind !== 'stall' && nodes.includes(node))
      .map((one) => ({ ...one, text: one.summary ?? one.text, paint: '--bad' })),
  ];
}

/** Puts bars that overlap into different lanes. The list of incidents has those for which there is no room. */
function lanesOf(bars: readonly Bar[]): readonly (readonly Bar[])[] {
  const lanes: Bar[][] = [];
  for (const bar of bars) {
    const lane = lanes.find((others) => !others.some((other) => overlap(other, bar)));
    if (lane === undefined) lanes.push([bar]);
    else lane.push(bar);
  }
  return lanes.slice(0, lanesMax);
}

const layout = computed(() => {
  const [log, incident] = [report.value?.log, shownIncident.value];
  if (log === undefined || incident === undefined) return null;
  const shown = windowOf(log, incident);
  const visible = (bars: readonly Bar[]): readonly Bar[] => bars.filter((bar) => overlap(bar, shown));
  const hosts = report.value?.hosts ?? [];
  const rows = hosts
    .map((node) => ({ node, roles: visible(rolesOf(log, node)), lanes: lanesOf(visible(troublesOf(node))) }))
    .filter(({ lanes }) => hosts.length <= rowsMax || lanes.length > 0);
  const lengthMs = shown.toMs - shown.fromMs;
  const stepMs = tickStepsMs.find((ms) => lengthMs / ms <= ticksMax) ?? lengthMs / ticksMax;
  const firstMs = Math.ceil((log.originMs + shown.fromMs) / stepMs) * stepMs - log.originMs;
  const ticks = Array.from(
    { length: Math.ceil((shown.toMs - firstMs) / stepMs) },
    (_, at) => firstMs + at * stepMs,
  );
  return { log, hosts, shown, rows, ticks };
});

export function IncidentTimeline(): JSX.Element | null {
  if (layout.value === null) return null;
  const { log, hosts, shown, rows, ticks } = layout.value;
  const lengthMs = shown.toMs - shown.fromMs;
  const percent = (ms: number): number => Math.max(0, Math.min(100, (100 * (ms - shown.fromMs)) / lengthMs));
  const lane = (bars: readonly Bar[], kind: string): JSX.Element => (
    <div class={`lane ${kind}`}>
      {bars.map(({ fromMs, toMs, text, paint }, at) => (
        <span
          key={at}
          title={`${timeIn(log, fromMs)} ${text}`}
          style={{
            left: `${percent(fromMs)}%`,
            width: `${percent(toMs) - percent(fromMs)}%`,
            '--paint': `var(${paint})`,
          }}
        >
          {percent(toMs) - percent(fromMs) < labelledPercentMin ? '' : text}
        </span>
      ))}
    </div>
  );
  const pick = ({ clientX, currentTarget }: TargetedMouseEvent<HTMLElement>): void => {
    const { left, width } = currentTarget.getBoundingClientRect();
    seekTime(shown.fromMs + (Math.max(0, clientX - left) / width) * lengthMs);
  };
  return (
    <div
      class="incident-timeline"
      role="group"
      tabIndex={0}
      aria-label={`Timeline of ${duration(lengthMs)} from ${timeIn(log, shown.fromMs)}`}
    >
      <div class="plot" onClick={pick}>
        <div class="lane">
          {ticks.map((ms) => (
            <time key={ms} style={{ left: `${percent(ms)}%` }}>
              {percent(ms) > 95 ? '' : timeOfDay(log.originMs + ms)}
            </time>
          ))}
        </div>
        {rows.map(({ node, roles, lanes }) => (
          <div key={node} class="node">
            <b title={node}>{shortNames(hosts).get(node) ?? node}</b>
            {lane(roles, 'roles')}
            {lanes.map((bars) => lane(bars, 'troubles'))}
          </div>
        ))}
        <i class="cursor" style={{ left: `${percent(timeMs.value)}%` }} />
      </div>
    </div>
  );
}
