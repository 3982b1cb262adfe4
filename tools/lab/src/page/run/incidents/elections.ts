/**
 * Finds changes of leader, and replicas that were left without one. It follows the views and not the steps of the winner, so that the
 * trace of any one member is enough. The first election of a group is ordinary.
 */
import type { TraceStep } from '@cluster/core';
import { messageKindOf } from '../message-kind.ts';
import { duration } from '../times.ts';
import type { Absence, Evidence } from './evidence.ts';
import { type Finding, type Incident, severities } from './incident.ts';

/** A replica that has been without a leader for less is only taking part in an election. */
const leaderlessMsMin = 2000;
/** A leader that is cut off steps down within this time of the campaign against it, and a transfer takes no longer. */
const windowMs = 1000;

interface Replica {
  readonly node: string;
  readonly core: string;
  term: number;
  /** The last one that it knew. */
  leader: string | undefined;
  /** The step since which it has known none. */
  lostAt: number | undefined;
}

export function electionIncidents(evidence: Evidence): readonly Incident[] {
  const { log } = evidence;
  const incidents: (Incident | undefined)[] = [];
  const replicas = new Map<string, Replica>();
  /** By group: the latest term that has a leader. */
  const terms = new Map<string, { readonly term: number; readonly leader: string; readonly index: number }>();
  for (const [index, { node, core, view = {}, machines }] of log.steps.entries()) {
    if (!core.startsWith('raft:')) continue;
    const key = `${node}\n${core}`;
    const replica = replicas.get(key) ?? { node, core, term: 0, leader: undefined, lostAt: undefined };
    replicas.set(key, replica);
    const { term, leader } = view;
    if (typeof term === 'number') replica.term = term;
    const role = machines.findLast(({ machine }) => machine === 'raft.role')?.to ?? '';
    const campaigns = /candidate/i.test(role);
    if (campaigns || (leader === null && replica.leader !== undefined)) replica.lostAt ??= index;
    // A failed replica is reported with its failure.
    if (role === 'failed') replica.lostAt = undefined;
    if (typeof leader !== 'string') continue;
    const before = terms.get(core);
    const isNew = before === undefined || replica.term > before.term;
    if (isNew) terms.set(core, { term: replica.term, leader, index });
    if (isNew && before !== undefined)
      incidents.push(election(evidence, replica, index, leader, before.leader));
    // The time up to an election is reported with that election.
    else if (!isNew && log.timeAt(index) - log.timeAt(before.index) >= leaderlessMsMin)
      incidents.push(leaderless(evidence, replica, index));
    Object.assign(replica, { leader, lostAt: undefined });
  }
  for (const replica of replicas.values()) incidents.push(leaderless(evidence, replica));
  return incidents.filter((incident) => incident !== undefined);
}

const inGroup = ({ log }: Evidence, core: string): string =>
  log.groups.areSeveral ? ` (Raft group: ${log.groups.nameOf(core)})` : '';

function election(
  evidence: Evidence,
  replica: Replica,
  index: number,
  leader: string,
  former: string,
): Incident {
  const { node, core, term, lostAt = index } = replica;
  const { log, rare } = evidence;
  const outageMs = log.timeAt(index) - log.timeAt(lostAt);
  const succession = leader === former ? 'again' : `replacing ${former}`;
  const outage = outageMs < leaderlessMsMin ? '' : `, after ${duration(outageMs)} without a leader`;
  const text = `${leader} became leader in term ${term}, ${succession}${outage}${inGroup(evidence, core)}`;
  const transfer = rare.findLast(
    ({ what, step, index: at, atMs }) =>
      step.core === core &&
      at <= index &&
      atMs >= log.timeAt(index) - windowMs &&
      (what === 'leadership transfer' || messageKindOf(step.input) === 'timeoutNow'),
  );
  const cause =
    transfer === undefined
      ? whyLeaderWasLost(evidence, { node: former, observer: node, core, index: lostAt })
      : { index: transfer.index, text: `${former} transferred leadership` };
  return {
    index,
    text,
    kind: 'election',
    severity: transfer === undefined ? severities.serious : severities.minor,
    cause,
  };
}

/** @param end the step in which it learns of a leader; undefined if it never does. */
function leaderless(
  evidence: Evidence,
  { node, core, leader, lostAt }: Replica,
  end?: number,
): Incident | undefined {
  if (lostAt === undefined || (leader === undefined && end !== undefined)) return undefined;
  const { log } = evidence;
  const last = end ?? log.steps.findLastIndex((step) => step.node === node && step.core === core);
  const ms = log.timeAt(last) - log.timeAt(lostAt);
  if (ms < leaderlessMsMin) return undefined;
  const text = `${node} had no leader for ${duration(ms)}${end === undefined ? ', until its trace ends' : ''}${inGroup(evidence, core)}`;
  const cause =
    leader === undefined
      ? { index: lostAt, text: `no majority voted for ${node}` }
      : whyLeaderWasLost(evidence, { node: leader, observer: node, core, index: lostAt });
  return { index: lostAt, text, kind: 'no leader', severity: severities.serious, cause };
}

function whyLeaderWasLost(evidence: Evidence, absence: Absence): Finding | undefined {
  return (
    evidence.explain(absence) ??
    lostQuorum(evidence, absence) ??
    evidence.nearbyStall(absence) ??
    evidence.lastHeard(absence)
  );
}

/** The step in which the leader stepped down, because it had not heard from a majority. */
function lostQuorum({ log }: Evidence, { node, core, index }: Absence): Finding | undefined {
  const atMs = log.timeAt(index);
  const stepsDown = ({ machine, from, to, event }: TraceStep['machines'][number]): boolean =>
    machine === 'raft.role' &&
    from !== to &&
    (event as { readonly type?: string } | null)?.type === 'QUORUM_COUNTED';
  for (let at = log.indexAt(atMs - windowMs) + 1; at < log.length && log.timeAt(at) < atMs + windowMs; at++) {
    const step = log.steps[at] as TraceStep;
    if (step.node === node && step.core === core && step.machines.some(stepsDown))
      return {
        index: at,
        text: `${node} kept running but lost contact with a majority, and stepped down: the network is partitioned, or its peers are down`,
      };
  }
  return undefined;
}
