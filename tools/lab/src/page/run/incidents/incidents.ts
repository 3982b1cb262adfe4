/** What went wrong in a trace of real nodes. It has no violated invariant to start from, so its rare transitions are searched. */
import type { RunLog } from '../run-log.ts';
import { linkIncidents } from './degraded-links.ts';
import { electionIncidents } from './elections.ts';
import { Evidence } from './evidence.ts';
import { failureIncidents } from './failures.ts';
import type { Incident } from './incident.ts';
import { unfinishedRemovals } from './removals.ts';
import { sessionMoves } from './routing.ts';
import { shardIncidents } from './shard-problems.ts';
import { slowIncidents } from './slowness.ts';
import { stallIncidents } from './stalls.ts';

/** The time at which the list shows an incident. The text of an election is about its end. */
export const listedMs = ({ kind, fromMs, toMs }: Incident): number => (kind === 'election' ? toMs : fromMs);

/** @returns them in order of time. */
export function incidentsOf(log: RunLog, evidence = new Evidence(log)): readonly Incident[] {
  return [
    ...electionIncidents(evidence),
    ...failureIncidents(evidence),
    ...shardIncidents(evidence),
    ...unfinishedRemovals(evidence),
    ...sessionMoves(evidence),
    ...[...slowIncidents(log, evidence.slow), ...linkIncidents(evidence.degraded)].map((incident) => ({
      ...incident,
      isOngoing: incident.nodes.some((node) => evidence.isAtEnd(node, incident.toMs)),
    })),
    ...stallIncidents(evidence.stalls),
  ].toSorted((a, b) => listedMs(a) - listedMs(b) || a.index - b.index);
}
