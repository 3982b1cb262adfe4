/** What went wrong in the open trace of real nodes, as signals, and the incident that the page shows. */
import { batch, computed, signal } from '@preact/signals';
import type { DegradedLink } from './run/incidents/degraded-links.ts';
import { Evidence } from './run/incidents/evidence.ts';
import { headlineOf, mostSevere } from './run/incidents/headline.ts';
import { type BrokenLink, type Incident, instant, overlap, spanOf } from './run/incidents/incident.ts';
import { incidentsOf } from './run/incidents/incidents.ts';
import { firstElectionOf, placeOf } from './run/incidents/place.ts';
import { routesOf } from './run/incidents/routing.ts';
import type { SlowPeriod } from './run/incidents/slowness.ts';
import { replicaChangesOf } from './run/replica-changes.ts';
import { hostsOf } from './run/suspicions.ts';
import { isStepping, reveal, run, seekTime, selectedMachine, selectedNode, selectGroup } from './state.ts';

/** Null for a simulation and for live nodes. */
export const report = computed(() => {
  const open = run.value;
  if (open === null || !open.log.isReal || open.connections.value !== null) return null;
  const { log } = open;
  const evidence = new Evidence(log);
  const { slow, degraded } = evidence;
  const incidents = incidentsOf(log, evidence);
  return {
    log,
    incidents,
    hosts: hostsOf(
      log,
      incidents.flatMap(({ kind, isOngoing, nodes }) => (kind === 'verdict' && isOngoing ? nodes : [])),
    ),
    routes: routesOf(log),
    replicaChanges: replicaChangesOf(log),
    slow,
    degraded,
    links: linksOf(incidents),
  };
});

/** Several incidents prove the same link broken, each for a part of the time. */
function linksOf(incidents: readonly Incident[]): readonly BrokenLink[] {
  const links: BrokenLink[] = [];
  const found = incidents.flatMap(({ cause }) => cause?.links ?? []);
  for (const link of found.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const ends = [link.from, link.to];
    const at = links.findLastIndex(
      (one) => ends.includes(one.from) && ends.includes(one.to) && overlap(one, link),
    );
    const known = links[at];
    if (known === undefined) links.push(link);
    else links[at] = { ...(link.isOneWay ? link : known), ...spanOf([known, link]) };
  }
  return links;
}

export const shortList = computed(() => mostSevere(report.value?.incidents ?? []));

/** The entry that the user has clicked last. */
export const chosenIncident = signal<Incident | null>(null);

export const shownIncident = computed(
  () => report.value?.incidents.find((one) => one === chosenIncident.value) ?? headlineOf(shortList.value),
);

/** Goes to the Raft group, the node and the machine of an incident. */
export function stepInto(incident: Incident): void {
  if (report.value === null) return;
  const { log } = report.value;
  const { index, group, machine } = placeOf(log, incident);
  batch(() => {
    if (group !== undefined && log.groups.all.includes(group)) selectGroup(group);
    reveal(index);
    // A selected machine stays on its node. Otherwise the statechart follows the steps.
    selectedNode.value = machine === null ? null : (log.steps[index]?.node ?? null);
    selectedMachine.value = machine;
  });
}

/** Goes to the middle of the incident, where the ring shows it. Without one, goes to the first election. */
export function showIncident(): void {
  const incident = shownIncident.value;
  batch(() => {
    if (incident === undefined) return reveal(report.value === null ? 0 : firstElectionOf(report.value.log));
    stepInto(incident);
    selectedNode.value = null;
    selectedMachine.value = null;
    const { fromMs, toMs } = incident.stalls?.at(-1) ?? incident;
    if (toMs > fromMs) seekTime((fromMs + toMs) / 2);
    isStepping.value = false;
  });
}

export const brokenLinksAt = (ms: number): readonly BrokenLink[] =>
  report.value?.links.filter((link) => overlap(link, instant(ms))) ?? [];

export const degradedLinksAt = (ms: number): readonly DegradedLink[] =>
  report.value?.degraded.filter((link) => overlap(link, instant(ms))) ?? [];

export const slowAt = (node: string, ms: number): readonly SlowPeriod[] =>
  report.value?.slow.filter((one) => one.node === node && overlap(one, instant(ms))) ?? [];
