/**
 * Finds changes of leader, and replicas that were left without one. It follows the views and not the steps of the winner, so that the
 * trace of any one member is enough. The first election of a group is ordinary.
 */
import type { TraceStep } from '@cluster/core';
import { messageKindOf } from '../message-kind.ts';
import { duration } from '../times.ts';
import type { Evidence } from './evidence.ts';
import {
  type Cause,
  groupsMax,
  type Incident,
  lengthOf,
  listed,
  type NodePeriod,
  overlap,
  severities,
} from './incident.ts';

/** A replica that has been without a leader for less is only taking part in an election. */
const leaderlessMsMin = 2000;
/** A voter without a leader campaigns at least this often. One that has moved away is closed without a step. */
const campaignEveryMsMax = 10_000;
/** A leadership transfer takes no longer. */
const windowMs = 1000;

interface Replica {
  readonly node: string;
  readonly core: string;
  term: number;
  /** The last one that it knew. */
  leader: string | undefined;
  /** The step since which it has known none. */
  lostAt: number | undefined;
  /** Its latest step. */
  last: number;
}

/** A period in which one replica knew no leader. */
interface Leaderless extends NodePeriod {
  readonly core: string;
  readonly index: number;
  /** Whether it never learned of one. */
  readonly isOpen: boolean;
  readonly cause: Cause;
}

export function electionIncidents(evidence: Evidence): readonly Incident[] {
  const { log } = evidence;
  const elections: Incident[] = [];
  const gaps: (Leaderless | undefined)[] = [];
  const replicas = new Map<string, Replica>();
  /** By group: the latest term that has a leader. */
  const terms = new Map<string, { readonly term: number; readonly leader: string; readonly index: number }>();
  for (const [index, { node, core, input, view = {}, machines }] of log.steps.entries()) {
    if (!core.startsWith('raft:')) continue;
    const key = `${node}\n${core}`;
    const stopped = input.type === 'START' ? replicas.get(key) : undefined;
    if (stopped !== undefined) {
      gaps.push(leaderless(evidence, stopped));
      replicas.delete(key);
    }
    const replica = replicas.get(key) ?? {
      node,
      core,
      term: 0,
      leader: undefined,
      lostAt: undefined,
      last: index,
    };
    replica.last = index;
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
      elections.push(election(evidence, replica, index, leader, before.leader));
    // The time up to an election is reported with that election.
    else if (!isNew && log.timeAt(index) - log.timeAt(before.index) >= leaderlessMsMin)
      gaps.push(leaderless(evidence, replica, index));
    Object.assign(replica, { leader, lostAt: undefined });
  }
  for (const replica of replicas.values()) gaps.push(leaderless(evidence, replica));
  return [
    ...elections,
    ...leaderlessIncidents(
      evidence,
      gaps.filter((gap) => gap !== undefined),
    ),
  ];
}

function inGroup({ log: { groups } }: Evidence, ...cores: readonly string[]): string {
  const names = groups.all.filter((core) => cores.includes(core)).map((core) => groups.nameOf(core));
  return groups.areSeveral ? ` (Raft group${names.length > 1 ? 's' : ''}: ${listed(names, groupsMax)})` : '';
}

/** Whether a step receives the vote request of a transfer, which shows one without the traces of its two parties. */
const isInvited = ({ input }: TraceStep): boolean =>
  (input as { readonly message?: { readonly invited?: unknown } }).message?.invited === true;

function election(
  evidence: Evidence,
  replica: Replica,
  index: number,
  leader: string,
  former: string,
): Incident {
  const { core, term, lostAt = index } = replica;
  const { log, rare } = evidence;
  const period = { fromMs: log.timeAt(lostAt), toMs: log.timeAt(index) };
  // The other voters may have had a leader for longer, or all the time.
  const gap = evidence.leaders.leaderless(core, period).at(-1);
  const ownMs = period.toMs - period.fromMs;
  const isOwnView =
    ownMs >= leaderlessMsMin && !(gap?.toMs === period.toMs && evidence.hadNoLeader(core, gap));
  const outageMs = isOwnView || ownMs < leaderlessMsMin ? ownMs : period.toMs - (gap ?? period).fromMs;
  const without = (what: string): string =>
    `after ${duration(outageMs)} ${isOwnView ? `in which ${replica.node} knew no leader` : `without ${what}`}`;
  const succession = leader === former ? 'again' : `replacing ${former}`;
  const outage = outageMs < leaderlessMsMin ? '' : `, ${without('a leader')}`;
  const text = `${leader} became leader in term ${term}, ${succession}${outage}${inGroup(evidence, core)}`;
  const transfer = rare.findLast(
    ({ what, step, index: at, atMs }) =>
      step.core === core &&
      at <= index &&
      atMs >= log.timeAt(index) - windowMs &&
      (what === 'leadership transfer' || messageKindOf(step.input) === 'timeoutNow' || isInvited(step)),
  );
  const cause: Cause =
    transfer === undefined
      ? whyLeaderWasLost(evidence, replica, former, lostAt)
      : { kind: 'recorded', index: transfer.index, text: `${former} transferred leadership` };
  return {
    kind: 'election',
    nodes: [...new Set([former, leader])],
    ...period,
    summary: `${leader} became leader, ${succession}, ${without('one')}${inGroup(evidence, core)}`,
    index,
    text,
    severity: transfer === undefined ? severities.serious : severities.minor,
    cause,
  };
}

/** @param end the step in which it learns of a leader; undefined if it never does. */
function leaderless(
  evidence: Evidence,
  { node, core, leader, lostAt, last }: Replica,
  end?: number,
): Leaderless | undefined {
  if (lostAt === undefined || (leader === undefined && end !== undefined)) return undefined;
  const { log } = evidence;
  const ms = log.timeAt(last) - log.timeAt(lostAt);
  if (ms < leaderlessMsMin) return undefined;
  // The loss of the leader accounts only for the time of an election. What matters is why the node still had none later.
  const absence = { observer: node, core, index: log.indexAt(log.timeAt(lostAt) + ms / 2), silentMs: ms / 2 };
  const isolation = evidence.explainIsolation(absence);
  const link = leader === undefined ? undefined : evidence.explain({ ...absence, node: leader });
  const cause = isolation.kind === 'unknown' && link?.kind === 'partition' ? link : isolation;
  const period = { fromMs: log.timeAt(lostAt), toMs: log.timeAt(last) };
  return { node, core, ...period, index: lostAt, isOpen: end === undefined, cause };
}

/** One incident for the replicas of a node that had no leader at the same time, and for the same reason. */
function leaderlessIncidents(evidence: Evidence, gaps: readonly Leaderless[]): readonly Incident[] {
  const groups: [Leaderless, ...Leaderless[]][] = [];
  for (const gap of gaps.toSorted((a, b) => b.fromMs - a.fromMs)) {
    const group = groups.find(
      ([first]) =>
        first.node === gap.node &&
        first.isOpen === gap.isOpen &&
        first.cause.text === gap.cause.text &&
        overlap(first, gap, -lengthOf(first) / 2),
    );
    if (group === undefined) groups.push([gap]);
    else group.push(gap);
  }
  return groups.map((group) => {
    const [{ node, fromMs, index, isOpen, cause }] = group;
    const toMs = Math.min(...group.map((one) => one.toMs));
    const where = inGroup(evidence, ...group.map(({ core }) => core));
    const text = `${node} had no leader for ${duration(toMs - fromMs)}${isOpen ? ', until its trace ends' : ''}${where}`;
    const isOngoing = isOpen && group.some((one) => evidence.isAtEnd(node, one.toMs, campaignEveryMsMax));
    return {
      kind: 'leaderless',
      nodes: [node],
      fromMs,
      toMs,
      isOngoing,
      index,
      text,
      severity: severities.serious,
      cause,
    };
  });
}

/** @param index the step in which the replica lost it. */
function whyLeaderWasLost(evidence: Evidence, { node, core }: Replica, leader: string, index: number): Cause {
  const silentMs = evidence.log.steps[index]?.machines
    .map(({ event }) => (event as { readonly silentMs?: unknown } | null)?.silentMs)
    .find((ms): ms is number => Number.isFinite(ms));
  const absence = { observer: node, core, index, silentMs };
  return leader === node
    ? evidence.explainIsolation(absence)
    : evidence.explain({ ...absence, node: leader });
}
