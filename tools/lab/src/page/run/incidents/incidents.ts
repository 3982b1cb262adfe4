/** What went wrong in a trace of real nodes. It has no violated invariant to start from, so its rare transitions are searched. */
import type { RunLog } from '../run-log.ts';
import { duration } from '../times.ts';
import { electionIncidents } from './elections.ts';
import { Evidence, type Stall } from './evidence.ts';
import { failureIncidents } from './failures.ts';
import { type Incident, severities } from './incident.ts';
import { sessionMoves } from './routing.ts';

/** A shorter stall that had no consequence is minor. */
const longStallMs = 500;

/** @returns them in the order of {@link ranked}. One that is only the cause of another is shown there. */
export function incidentsOf(log: RunLog): readonly Incident[] {
  const evidence = new Evidence(log);
  const all = [...electionIncidents(evidence), ...failureIncidents(evidence), ...sessionMoves(evidence)];
  const causeOf = ({ index, cause }: Incident): number | undefined =>
    cause?.index === index ? undefined : cause?.index;
  const causes = new Set(all.map(causeOf));
  const addsSomething = (incident: Incident): boolean =>
    !causes.has(incident.index) || causeOf(incident) !== undefined;
  const stalls = log.nodes
    .map((name) => evidence.stalls.filter(({ node, index }) => node === name && !causes.has(index)))
    .filter(({ length }) => length > 0);
  return ranked([...all.filter(addsSomething), ...stalls.map(stallIncident)]);
}

/** The most severe first, and then the latest. The kinds alternate, so that many elections do not crowd out one failure. */
function ranked(incidents: readonly Incident[]): readonly Incident[] {
  const counts = new Map<string, number>();
  return incidents
    .toSorted((a, b) => b.severity - a.severity || b.index - a.index)
    .map((incident) => {
      const round = counts.get(incident.kind) ?? 0;
      counts.set(incident.kind, round + 1);
      return { incident, round };
    })
    .toSorted((a, b) => b.incident.severity - a.incident.severity || a.round - b.round)
    .map(({ incident }) => incident);
}

/** @param stalls those of one node. */
function stallIncident(stalls: readonly Stall[]): Incident {
  const { node, index, ms } = stalls.reduce((a, b) => (b.ms > a.ms ? b : a));
  const others = stalls.length === 1 ? '' : ` [the longest of ${stalls.length} stalls]`;
  const severity = ms < longStallMs ? severities.minor : severities.warning;
  return { index, text: `${node} stalled for ${duration(ms)}${others}`, kind: 'stall', severity };
}
