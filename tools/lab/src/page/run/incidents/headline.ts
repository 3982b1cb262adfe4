/** Chooses the incident on which a trace opens, and says in one sentence what happened. */
import {
  type Incident,
  incidentKinds,
  isOfShards,
  lengthOf,
  overlap,
  severities,
  shardKinds,
} from './incident.ts';
import { sampledEveryMs } from './shard-reports.ts';
import { isResource } from './slowness.ts';

/** The effects of a fault begin and end within this time of each other. */
const slackMs = 2000;
/** The balancer counts a request as failed only at its timeout. */
const routingSlackMs = 10_000;

/** Shards are sampled every 5 s, and a node lease is revoked some time after its node has failed. */
const shardSlackMs = 15_000;

const isUnexplained = ({ cause }: Incident): boolean => cause?.kind === 'unknown' && cause.text === '';

/** Whether an incident tells more of the same fault than the latest one does. This is no claim that it has caused that one. */
function covers(other: Incident, latest: Incident): boolean {
  const { kind, cause } = latest;
  if (!overlap(other, latest, kind === 'routing' ? routingSlackMs : slackMs)) return false;
  if (isResource(kind) || cause?.kind === 'slow') return isResource(other.kind);
  if (cause?.kind === 'link') return other.kind === 'link';
  // An overloaded machine stalls, and so does a synchronous `apply`.
  if (cause?.kind === 'stall' && ['apply', 'queue', 'eventLoop'].includes(other.kind)) return true;
  if (kind === 'routing' || isUnexplained(latest)) return !isUnexplained(other);
  // A node learns only after a partition that it has lost its lease.
  if (cause === undefined && other.cause?.kind === 'partition') return latest.toMs <= other.toMs + slackMs;
  if (cause === undefined || cause.kind !== other.cause?.kind) return false;
  return cause.kind === 'partition' || cause.text === other.cause.text;
}

/** A transaction that holds the write lock for too long is aborted, and so is one that waits for it. */
const contentionDuring = (latest: Incident, incidents: readonly Incident[]): Incident | undefined =>
  latest.code === 'MANAGER_TRANSACTION_REFUSED'
    ? incidents.findLast((one) => one.kind === 'lock' && overlap(one, latest, slackMs))
    : undefined;

/** Whether users lose more by the problem of a shard than by the other incident, or that one is only its symptom. */
function outranks({ kind }: Incident, other: Incident): boolean {
  if (kind === 'noQuorum') return true;
  if (kind === 'cutOff') return !isResource(other.kind);
  if (kind === 'hot') return ['apply', 'lock', 'queue', 'eventLoop', 'routing'].includes(other.kind);
  return other.kind !== 'leaderless' && !isResource(other.kind);
}

/** The incidents of the highest severity that occurs, unless all are minor. */
export function mostSevere(incidents: readonly Incident[]): readonly Incident[] {
  const highest = incidents.some(({ severity }) => severity === severities.serious)
    ? severities.serious
    : severities.warning;
  return incidents.filter(({ severity }) => severity === highest);
}

/** What is still wrong matters more than whatever has ended. */
function current(incidents: readonly Incident[]): readonly Incident[] {
  const ongoing = incidents.filter(({ isOngoing }) => isOngoing === true);
  return ongoing.length > 0 ? ongoing : incidents;
}

/** The one that has lasted until last, and of those the longest. */
function latestOf(incidents: readonly Incident[]): Incident | undefined {
  const endMs = Math.max(...incidents.map(({ toMs }) => toMs));
  return incidents
    .filter(({ toMs }) => toMs + sampledEveryMs > endMs)
    .toSorted((a, b) => lengthOf(b) - lengthOf(a))[0];
}

/** Ranks the ongoing incidents, or else the latest, by what users lose. */
export function headlineOf(all: readonly Incident[]): Incident | undefined {
  const incidents = current(all);
  const latest = shardKinds.flatMap((kind) => latestOf(incidents.filter((one) => one.kind === kind)) ?? []);
  // While a node is cut off, the others miss its replicas. A replica that goes missing afterwards is another matter.
  const missingMs = latest.find(({ kind }) => kind === 'missingReplica')?.fromMs ?? 0;
  const ofShards = latest.filter(({ kind, toMs }) => kind !== 'cutOff' || toMs >= missingMs);
  const other = mostTelling(incidents.filter((one) => !isOfShards(one)));
  const lastMs = Math.max(other?.fromMs ?? 0, ...ofShards.map(({ fromMs }) => fromMs));
  const recent = ofShards.filter(({ toMs }) => toMs + shardSlackMs >= lastMs);
  return (
    recent.find(
      (one) => other === undefined || other.toMs + shardSlackMs < one.fromMs || outranks(one, other),
    ) ?? other
  );
}

/** One fault shows as several incidents. Of the latest and those that cover it, this is the most telling. */
function mostTelling(incidents: readonly Incident[]): Incident | undefined {
  const latest = incidents.toSorted((a, b) => a.fromMs - b.fromMs).at(-1);
  if (latest === undefined) return undefined;
  const others = incidents.filter((one) => covers(one, latest));
  return (others.length > 0 ? others : [contentionDuring(latest, incidents) ?? latest]).toSorted(
    (a, b) => incidentKinds.indexOf(a.kind) - incidentKinds.indexOf(b.kind) || lengthOf(b) - lengthOf(a),
  )[0];
}

export function sentenceOf({ text, summary = text, cause }: Incident): string {
  const reason = cause?.summary ?? cause?.text ?? '';
  const why =
    cause === undefined
      ? ''
      : cause.kind === 'unknown'
        ? `. The cause is unknown${reason === '' ? '' : `: ${reason}`}`
        : `, because ${cause.kind === 'partition' ? 'of a ' : ''}${reason}`;
  return `${summary}${why}`.replace(/\.?$/, '.');
}
