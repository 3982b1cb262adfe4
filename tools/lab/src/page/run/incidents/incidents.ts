/** What went wrong in a trace of real nodes. It has no violated invariant to start from, so its rare transitions are searched. */
import type { RunLog } from '../run-log.ts';
import { duration } from '../times.ts';
import { electionIncidents } from './elections.ts';
import { Evidence, type Stall } from './evidence.ts';
import { failureIncidents } from './failures.ts';
import { type Incident, severities } from './incident.ts';
import { sessionMoves } from './routing.ts';
import { slowIncidents } from './slowness.ts';

/** A shorter stall is minor. */
const longStallMs = 500;

/** The time at which the list shows an incident. The text of an election is about its end. */
export const listedMs = ({ kind, fromMs, toMs }: Incident): number => (kind === 'election' ? toMs : fromMs);

/** @returns them in order of time. */
export function incidentsOf(log: RunLog): readonly Incident[] {
  const evidence = new Evidence(log);
  const stalls = log.nodes
    .map((name) => evidence.stalls.filter(({ node }) => node === name))
    .filter(({ length }) => length > 0);
  return [
    ...electionIncidents(evidence),
    ...failureIncidents(evidence),
    ...sessionMoves(evidence),
    ...slowIncidents(evidence.slow),
    ...stalls.map(stallIncident),
  ].toSorted((a, b) => listedMs(a) - listedMs(b) || a.index - b.index);
}

/** @param stalls those of one node. */
function stallIncident(stalls: readonly Stall[]): Incident {
  const { node, index, fromMs, ms } = stalls.reduce((a, b) => (b.ms > a.ms ? b : a));
  const others = stalls.length === 1 ? '' : ` [the longest of ${stalls.length} stalls]`;
  const severity = ms < longStallMs ? severities.minor : severities.warning;
  const text = `${node} stalled for ${duration(ms)}${others}`;
  return { kind: 'stall', nodes: [node], fromMs, toMs: fromMs + ms, index, text, severity };
}
