/** Derives the readiness of a node from the state of its components. */
import type { ClusterError } from '@cluster/core';
import type { VoterReport } from '../messaging/control-schemas.ts';
import { mainGroupName, groupLabel, type PeerReport, replicaIn } from '../replication/fault-tolerance.ts';
import { leaderlessMsMax } from '../replication/voter-reports.ts';
import { describeDiskProblem, type DiskProblem } from '../base/disk-problem.ts';
import type { LogStatus } from '../replication/ports.ts';
import type { PathView } from './ports.ts';
import type { QuorumView } from '../quorum/ports.ts';
import type { LifecycleState, NodeInfo } from '../types.ts';

export const healthCheckNames = [
  'lifecycle',
  'components',
  'log',
  'leader',
  'quorum',
  'replica',
  'database',
  'records',
  'copies',
  'storage',
  'disk',
  'integrity',
  'strangers',
  'followers',
  'sessions',
  'partition',
  'members',
  'paths',
  'eventLoop',
  'snapshots',
  'participants',
] as const;

/**
 * The name of a health check.
 *
 * - `lifecycle`: the node is running, and `holdReadiness()` is not in effect. `components`: no component has stopped after an error.
 * - `log`: this node's Raft role: voter, learner, gateway or none.
 * - `leader`, `quorum`: writes can commit. `replica`: a voter has its data and its vote, in every Raft group.
 * - `database`: queries make progress.
 * - `records`: the control store in etcd is reachable, and no other Raft group waits to be founded or has lost most of its replicas.
 * - `copies`: the data has enough replicas.
 * - `storage`: this node's data directory was not wiped or replaced.
 * - `disk`: nothing on this node waits for disk space or file descriptors.
 * - `integrity`: no replica on this node is corrupt or has diverged from the majority.
 * - `strangers`: no member belongs to a different cluster (split brain).
 * - `followers`: on the leader, no follower has high replication lag or a wiped data directory.
 * - `sessions`: on a node that has just started serving sessions, every session has a backup replica.
 * - `participants`: `finish` and `inDoubt` succeed at the external participants of this node.
 * - `partition`: with `quorum`, this node is on the majority side.
 * - `members`, `paths`: the other nodes, and the network paths to them.
 * - `eventLoop`: in the last 30 s, this process has not stalled for longer than 1.5 s and `stallToleranceMs`.
 * - `snapshots`: snapshots and flushes neither stall nor keep failing, so the Raft logs can be compacted.
 */
export type HealthCheckName = (typeof healthCheckNames)[number];

/** One of the checks of `healthCheck()`. */
export interface HealthCheck {
  readonly name: HealthCheckName;
  readonly ok: boolean;
  readonly detail: string;
  /** Whether a failure of this check makes the node not ready. Other failures concern other nodes, or are transient. */
  readonly isRequired: boolean;
}

/** The result of `healthCheck()`. */
export interface HealthReport {
  /** `degraded`: the node is ready, but a check fails. `unhealthy`: it is not ready. */
  readonly status: 'healthy' | 'degraded' | 'unhealthy';
  /** Whether this node can serve now, for readiness probes and rollouts. True unless `status` is `unhealthy`. */
  readonly ready: boolean;
  /** The reasons why it is not ready. Empty if it is. */
  readonly reasons: readonly string[];
  readonly nodeId: string;
  readonly checks: readonly HealthCheck[];
}

/** The Raft group of which this node is a member. */
export interface LogHealth {
  readonly status: LogStatus;
  /** Whether this node has caught up since its start or its last disconnection, and since then applies committed entries in time. */
  readonly isCaughtUp: boolean;
  /** How long no leader has been known; null while one is. */
  readonly leaderlessMs: number | null;
  readonly isOverloaded?: boolean;
}

export interface ChoiceHealth {
  /** Members with a different Raft log that also has writes. */
  readonly foreignMembers: readonly string[];
  /** No voters are configured, so the nodes share the Raft log of one of them. */
  readonly isShared: boolean;
  /** The members of the cluster for which this node has fenced itself. */
  readonly fencedBy?: readonly string[];
  /** This node is not a member, and has the Raft log of a different cluster. */
  readonly hasForeignLog?: boolean;
  /** Why a node without data does not bootstrap a cluster. */
  readonly obstacle?: string | null;
  readonly expectedVoters?: number | undefined;
}

export interface HealthInput {
  readonly nodeId: string;
  readonly lifecycle: LifecycleState;
  /** What a node that was asked to leave is waiting for; null otherwise. */
  readonly leavingAfter: string | null;
  /** The reasons that the application has given to `holdReadiness()`. */
  readonly holds?: readonly string[];
  readonly diskProblems?: readonly DiskProblem[];
  /** Why the database rejects writes. */
  readonly writeObstacle?: ClusterError | null | undefined;
  /** Why the manager has failed; null otherwise. */
  readonly failure: ClusterError | null;
  /** Components that have stopped on their own. */
  readonly stopped: readonly { readonly name: string; readonly error: ClusterError }[];
  readonly members: readonly Pick<NodeInfo, 'id' | 'state' | 'transportAddr'>[];
  readonly paths: readonly PathView[];
  readonly isConnected: (nodeId: string) => boolean;
  /** Null on a node that is in no Raft group. */
  readonly log: LogHealth | null;
  readonly logFailure: ClusterError | null;
  /** The other Raft groups whose log has stopped at this node. */
  readonly failedGroups?: ReadonlyMap<string, ClusterError> | undefined;
  /** The Raft groups of data at this node, by database name. */
  readonly groups?: readonly { readonly name: string; readonly status: LogStatus }[] | undefined;
  /** The corrupt parts of this node's replicas. */
  readonly corruption?: readonly { readonly error: ClusterError }[];
  /** The databases whose replica has diverged, while no majority agrees on their contents. */
  readonly unconfirmed?: readonly string[] | undefined;
  /** The voters, as far as this node knows. */
  readonly voters: readonly string[];
  /** The voter reports of this node and of the reachable ones. */
  readonly reports?: ReadonlyMap<string, PeerReport> | undefined;
  /** Whether this process has ever had the report of a voter. */
  readonly hasHeardVoter?: boolean | undefined;
  /** What to do if the quorum is permanently lost; null otherwise. */
  readonly recovery?: string | null;
  /** This node has no data directory. */
  readonly isInMemory?: boolean;
  /** Whether this node has something that needs a replicated log: a database, a state machine, or sessions. */
  readonly needsLog: boolean;
  /** How long the database has completed no query while queries were waiting. */
  readonly stuckMs: number;
  /** A recent event loop stall. Absent: there was none. */
  readonly eventLoopProblem?: string | undefined;
  /** The external participants whose `finish` or `inDoubt` fails, each with the reason. */
  readonly participantProblems?: readonly string[] | undefined;
  /** Why the control store in etcd is unreachable, or a Raft group cannot be founded; otherwise null. */
  readonly recordsProblem: string | null;
  /** What a node that has just started serving sessions is waiting for; null if nothing. */
  readonly sessionsAwait: string | null;
  /** Why the other nodes were not found at their addresses; null otherwise. */
  readonly searchProblem: string | null;
  /** The voters according to gossip. */
  readonly advertisedVoters?: readonly string[] | undefined;
  /** What the nodes announce about their Raft logs. Null if there are no announcements. */
  readonly choice: ChoiceHealth | null;
  /** Null where it is not configured. */
  readonly quorum: Pick<QuorumView, 'holdsQuorum' | 'partition' | 'missing'> | null;
}

/** A healthy follower answers every heartbeat, and has committed entries within moments. */
const silentMsMax = 5000;
const entriesBehindMax = 10_000;
const stuckMsMax = 5000;
/** After a restart, hundreds of shards may be catching up. */
const groupsNamedMax = 5;

export function assessHealth(input: HealthInput): HealthReport {
  const { nodeId, lifecycle, leavingAfter, failure, holds = [] } = input;
  const isRunning = lifecycle.startsWith('running');
  const checks: HealthCheck[] = [
    {
      name: 'lifecycle',
      ok: isRunning && leavingAfter === null && holds.length === 0,
      detail: [
        lifecycle,
        failure?.line ?? (leavingAfter === null ? [] : `preparing to leave: ${leavingAfter}`),
        holds,
      ]
        .flat()
        .join(': '),
      isRequired: true,
    },
    ...(isRunning ? [...ownChecks(input), ...peerChecks(input)] : []),
  ];
  const failing = checks.filter(({ ok }) => !ok);
  const reasons = failing
    .filter(({ isRequired }) => isRequired)
    .map(({ name, detail }) => `${name}: ${detail}`);
  const ready = reasons.length === 0;
  const status = ready ? (failing.length === 0 ? 'healthy' : 'degraded') : 'unhealthy';
  return { status, ready, reasons, nodeId, checks };
}

function ownChecks(input: HealthInput): HealthCheck[] {
  const { log, quorum, recordsProblem, sessionsAwait, stopped, stuckMs } = input;
  const checks = [
    logCheck(input),
    ...(log === null ? [] : [...replicaChecks(log), ...identityChecks(log.status, input.isInMemory)]),
    ...voteChecks(input),
    ...diskChecks(input),
    ...snapshotChecks(input),
    ...choiceChecks(input),
    ...quorumChecks(input),
    ...isolationChecks(input),
  ];
  if (stopped.length > 0) {
    const detail = stopped.map(({ name, error }) => `${name} has stopped: ${error.line}`).join(' ');
    checks.unshift({ name: 'components', ok: false, detail, isRequired: true });
  }
  for (const [group, error] of input.failedGroups ?? [])
    checks.push({
      name: 'log',
      ok: false,
      detail: `the log of ${groupLabel(group)} has failed: ${error.line}`,
      isRequired: true,
    });
  for (const { error } of input.corruption ?? [])
    checks.push({
      name: 'integrity',
      ok: false,
      detail: `${error.message} ${error.advice}`,
      isRequired: true,
    });
  for (const name of input.unconfirmed ?? [])
    checks.push({
      name: 'integrity',
      ok: false,
      detail: `the replicas of ${name} have diverged, and no majority agrees: compare them, and restart the wrong ones with empty data directories, one at a time`,
      isRequired: true,
    });
  // A rollout stops the next node as soon as this one is ready.
  if (sessionsAwait !== null)
    checks.push({ name: 'sessions', ok: false, detail: sessionsAwait, isRequired: true });
  if (input.eventLoopProblem !== undefined)
    checks.push({ name: 'eventLoop', ok: false, detail: input.eventLoopProblem, isRequired: false });
  for (const detail of input.participantProblems ?? [])
    checks.push({ name: 'participants', ok: false, detail, isRequired: false });
  // Queries continue without the control store.
  if (recordsProblem !== null)
    checks.push({ name: 'records', ok: false, detail: recordsProblem, isRequired: false });
  if (stuckMs > stuckMsMax) {
    const detail = `queries are queued, and none has completed for ${Math.round(stuckMs / 1000)} s`;
    checks.push({ name: 'database', ok: false, detail, isRequired: true });
  }
  if (quorum !== null) {
    const { holdsQuorum, partition, missing } = quorum;
    const absent = missing.length === 0 ? '' : `, without ${missing.join(', ')}`;
    checks.push({
      name: 'partition',
      ok: holdsQuorum,
      detail: `${holdsQuorum ? 'holds quorum' : 'does not hold quorum'} (${partition}${absent})`,
      // A learner is not on the roster, so it never holds quorum.
      isRequired: log?.status.standing !== 'learner' || partition !== 'joining',
    });
  }
  return checks;
}

/** A paused database still serves reads, and `replica` fails once it lags. */
function diskChecks({ diskProblems = [], writeObstacle }: HealthInput): HealthCheck[] {
  // The obstacle already says why writes are rejected.
  const waiting = diskProblems.filter(({ task }) => task !== 'writes' || !writeObstacle);
  const details = [...waiting.map(describeDiskProblem), writeObstacle?.message ?? []].flat();
  const isRequired = diskProblems.some(({ task }) => task === 'log');
  return details.length === 0 ? [] : [{ name: 'disk', ok: false, detail: details.join(' '), isRequired }];
}

/** A single failure is retried without a report, unless writes wait for it. */
function snapshotChecks({ groups = [] }: HealthInput): HealthCheck[] {
  return groups.flatMap(({ name, status }): HealthCheck[] => {
    const { awaitsJump = false, snapshotFailures, snapshotStall: stall } = status;
    const { count = 0, reason = '' } = snapshotFailures ?? {};
    if (stall === undefined && count < (awaitsJump ? 1 : 2)) return [];
    const effect = awaitsJump
      ? 'its restored Raft log accepts no writes'
      : 'its Raft log may grow, and replicas may not catch up';
    const detail =
      stall === undefined
        ? `snapshots or flushes of ${name} fail (${count} in a row), so ${effect}: ${reason}`
        : `the state machine of ${name} has made no progress in ${stall.call} for ${stall.idleMs / 1000} s, so ${effect}: restart this node if the call hangs`;
    return [{ name: 'snapshots', ok: false, detail, isRequired: awaitsJump }];
  });
}

/** The role of this node in the replicated log. */
function logCheck({ choice, log, logFailure, searchProblem, voters, needsLog }: HealthInput): HealthCheck {
  const check = (ok: boolean, detail: string): HealthCheck => ({
    name: 'log',
    ok,
    detail,
    isRequired: true,
  });
  if (logFailure !== null) return check(false, `the Raft log has failed: ${logFailure.line}`);
  const search = searchProblem === null ? [] : [`no other node found yet: ${searchProblem}`];
  if (log !== null && choice?.obstacle) return check(false, ['empty', choice.obstacle, ...search].join('; '));
  if (log !== null) return check(true, log.status.standing);
  if (voters.length > 0) return check(true, `gateway to ${voters.join(', ')}`);
  if (choice?.isShared === true) {
    const reasons = [choice.obstacle ?? [], ...search].flat();
    return check(false, `none; ${reasons.join('; ') || 'the cluster is about to be bootstrapped'}`);
  }
  if (!needsLog) return check(true, 'none, and no voters are known: this node accepts no writes');
  const detail =
    'none, and no voters are known: writes are rejected until this node finds them through `join`, is given `voters` or is added with addNode()';
  return check(false, [detail, ...search].join('; '));
}

function replicaChecks({ status, isCaughtUp, leaderlessMs, isOverloaded }: LogHealth): HealthCheck[] {
  const { appliedIndex, commitIndex, isCutOff = false } = status;
  const leaderId = isCutOff ? null : status.leaderId;
  const isLong = leaderlessMs !== null && leaderlessMs > leaderlessMsMax;
  return [
    {
      name: 'leader',
      ok: leaderId !== null,
      detail:
        leaderId ??
        (isCutOff
          ? 'this node was the leader, and has lost contact with the quorum'
          : `no leader for ${Math.round(leaderlessMs ?? 0)} ms`),
      // Responses to an overloaded leader are often late. If they stay out, it steps down and counts as leaderless.
      isRequired: isLong || (isCutOff && isOverloaded !== true),
    },
    {
      name: 'replica',
      ok: isCaughtUp,
      detail: `${isCaughtUp ? 'up to date' : 'has not caught up'}: applied ${appliedIndex} of ${commitIndex} committed entries`,
      isRequired: true,
    },
  ];
}

const replicaProblems: Readonly<Record<VoterReport['replicas'][number]['state'], string | null>> = {
  voting: null,
  none: 'is not a member yet',
  catchingUp: 'is catching up',
  wiped: 'waits to be readmitted',
  corrupt: 'is corrupt',
  unverified: 'was changed by another program, and waits for a healthy voter to replace it',
  failed: null,
};

/** A rollout stops the next voter as soon as this one is ready. So a voter, present or future, must be able to vote in every group. */
function voteChecks({ log, logFailure, nodeId, reports, voters }: HealthInput): HealthCheck[] {
  const own = reports?.get(nodeId);
  if (typeof own !== 'object' || logFailure !== null) return [];
  // A wiped voter learns that it is one only from the others.
  const isListed = voters.some((id) => {
    const { state, staging = [], voters: listed = [] } = replicaIn(reports?.get(id), mainGroupName) ?? {};
    return state !== 'wiped' && [...listed, ...staging].includes(nodeId);
  });
  const isMember = (replicaIn(own, mainGroupName)?.state ?? 'none') !== 'none';
  // A wiped voter that is removed before it has received an entry does not learn that from its own log.
  const isRemoved =
    log === null && voters.some((id) => replicaIn(reports?.get(id), mainGroupName)?.state === 'voting');
  if (!isListed && (!isMember || isRemoved)) return [];
  // The other checks describe the main group of a voter in more detail.
  const isDescribed = log?.status.standing === 'voter' && log.status.isLogIncomplete !== true;
  const problems = own.replicas.flatMap(({ group, state }) =>
    replicaProblems[state] === null || (group === mainGroupName && isDescribed && state !== 'unverified')
      ? []
      : `${groupLabel(group)} ${replicaProblems[state]}`,
  );
  if (problems.length === 0) return [];
  const more =
    problems.length > groupsNamedMax ? `, and likewise in ${problems.length - groupsNamedMax} more` : '';
  const detail = `this node cannot vote yet: its replica of ${problems.slice(0, groupsNamedMax).join(', ')}${more}`;
  return [{ name: 'replica', ok: false, detail, isRequired: true }];
}

/** Problems with the storage identities and log IDs of members. Without a problem there is no check. */
function identityChecks(
  { admission, commitIndex, followers = [], returning = [], strangers = [], voters }: LogStatus,
  isInMemory = false,
): HealthCheck[] {
  const checks: HealthCheck[] = [];
  const fail = (name: HealthCheckName, detail: string, isRequired = false): void =>
    void checks.push({ name, ok: false, detail, isRequired });
  if (admission === 'waiting')
    fail(
      'storage',
      `${isInMemory ? 'the in-memory Raft log was lost in a restart' : 'the data directory was wiped or replaced'}: this node cannot vote until the cluster readmits it`,
      true,
    );
  // A node of an older release has no log ID. It only needs an upgrade.
  const odd = strangers.filter((member) => member.log !== null);
  if (odd.length > 0) {
    const names = odd.map(({ nodeId }) => nodeId).join(', ');
    // If this node's log ID differs from that of most voters, this node is the one in the wrong cluster.
    const isOdd = 2 * odd.length > voters.length;
    // After a recovery, the nodes that are not voters here are the lost ones, and this node may have the only good replica.
    const isOutvoted = odd.every(({ nodeId }) => voters.includes(nodeId));
    const ofOdd = isOutvoted
      ? 'this node has the wrong data directory, or was restored from another backup: restart it with an empty one'
      : 'decide which cluster to keep, and stop the other';
    const advice = isOdd ? ofOdd : 'stop them, and remove their data';
    fail('strangers', `log ID mismatch with ${names}: ${advice}`, isOdd);
  }
  const behind = followers.filter(
    ({ heardMsAgo, matchIndex }) =>
      (heardMsAgo ?? 0) > silentMsMax || commitIndex - matchIndex > entriesBehindMax,
  );
  const late = behind.map(
    ({ nodeId, matchIndex }) => `${nodeId} is ${commitIndex - matchIndex} entries behind`,
  );
  const back = returning.map(
    (nodeId) =>
      `${nodeId} returned with ${isInMemory ? 'an empty Raft log' : 'a wiped or replaced data directory'}, and cannot vote yet`,
  );
  if (late.length + back.length > 0) fail('followers', [...late, ...back].join('; '));
  return checks;
}

/** Separate Raft logs in one cluster, and data with only one replica. */
function choiceChecks({ choice, log, members, nodeId, voters }: HealthInput): HealthCheck[] {
  if (choice === null) return [];
  const checks: HealthCheck[] = [];
  const fail = (name: HealthCheckName, detail: string): void =>
    void checks.push({ name, ok: false, detail, isRequired: false });
  const foreignMembers = choice.foreignMembers.filter(
    (id) => !(log?.status.strangers ?? []).some((one) => one.nodeId === id),
  );
  const { fencedBy = [], expectedVoters } = choice;
  const advice =
    'decide which data to keep, stop all nodes of the other side, and only then start each with an empty dataDir and `bootstrap: "never"`';
  if (fencedBy.length > 0) {
    const detail = `split brain: this node is fenced in favour of the cluster of ${fencedBy.join(', ')}: ${advice}. If you keep this side, run \`cluster remove\` here for each of those nodes that will not return`;
    checks.push({ name: 'strangers', ok: false, detail, isRequired: true });
  } else if (foreignMembers.length > 0)
    fail('strangers', `split brain: a different cluster runs on ${foreignMembers.join(', ')}: ${advice}`);
  if (choice.hasForeignLog === true)
    fail(
      'storage',
      'this node has the Raft log of a different cluster, and cannot become a voter: if that data is no longer needed, restart it with an empty data directory',
    );
  const [holder] = voters;
  const others = members.filter(
    ({ id, state, transportAddr }) => id !== holder && state === 'Alive' && transportAddr !== null,
  );
  const [next] = others;
  const hasCopies = (log?.status.learners.length ?? 0) > 0;
  if (
    expectedVoters !== undefined &&
    voters.length > 0 &&
    voters.length < expectedVoters &&
    next !== undefined
  )
    fail(
      'copies',
      `${voters.length} of ${expectedVoters} expected voters: start more nodes with the same \`voters\``,
    );
  else if (choice.isShared && voters.length === 1 && !hasCopies && next !== undefined)
    fail(
      'copies',
      `${holder === nodeId ? 'this node' : holder} has the only replica in a cluster of ${others.length + 1} nodes: add replicas, for example with addNode({ id: '${next.id}' })`,
    );
  return checks;
}

/** Nodes that have found only each other have no failed search to report. */
function searchAdvice({ members, searchProblem, voters }: HealthInput): string {
  if (searchProblem !== null) return `; no other node found yet: ${searchProblem}`;
  const unknown = voters.filter((voter) => !members.some(({ id }) => id === voter));
  if (members.length < 2 || unknown.length === 0) return '';
  return `; gossip does not know ${unknown.join(', ')}: start the voters, or add a running one to \`join\``;
}

/** A member must reach a majority. A gateway needs one voter that has a leader. */
function quorumChecks(input: HealthInput): HealthCheck[] {
  const { nodeId, log, voters, isConnected, recovery = null, reports } = input;
  if (voters.length === 0) return [];
  const check = (ok: boolean, detail: string): HealthCheck[] => [
    { name: 'quorum', ok, detail, isRequired: true },
  ];
  if (recovery !== null) return check(false, recovery);
  const reachable = voters.filter((voter) => (voter === nodeId ? log !== null : isConnected(voter)));
  const majority = Math.floor(voters.length / 2) + 1;
  const needed = log === null ? 1 : majority;
  const detail = `${reachable.length} of ${voters.length} voters reachable, ${needed} needed`;
  const others = (input.advertisedVoters ?? []).filter((id) => !voters.includes(id));
  const hasNoReplica = (id: string): boolean => replicaIn(reports?.get(id), mainGroupName)?.state === 'none';
  if (log === null && reachable.every(hasNoReplica) && others.length > 0)
    return check(
      false,
      `${detail}; gossip shows the voters ${others.join(', ')}: update \`voters\` if they are this cluster's`,
    );
  // The voters of a cluster that has grown may be running elsewhere.
  const search = input.members.every(({ id }) => id === nodeId)
    ? 'no other node found: if the cluster has any, add them to `join`. Otherwise '
    : '';
  const restart = input.isInMemory
    ? 'their in-memory Raft logs are lost. For a new, empty cluster, restart all nodes'
    : 'start the current voters on their data directories, or run `cluster restore`. For a new, empty cluster, start all nodes on empty data directories';
  if (log === null && voters.every(hasNoReplica))
    return check(
      false,
      `${search}the voters are ${voters.join(', ')}, but none of them has a replica: ${restart}, without \`bootstrap: "never"\``,
    );
  if (reachable.length < needed) return check(false, detail + searchAdvice(input));
  if (log !== null || reports === undefined) return check(true, detail);
  // Only a voter's report tells a gateway from a voter whose disk was wiped.
  if (input.hasHeardVoter === false) return check(false, `${detail}, but none of them has reported yet`);
  const hasLeader = reachable.some((id) => {
    const report = reports.get(id);
    // A voter before 0.4 sends no report, and that of a new connection has not arrived yet.
    return typeof report === 'object' ? report.hasLeader : reachable.length >= majority;
  });
  return check(hasLeader, hasLeader ? detail : `${detail}, but none of them has a leader`);
}

/** A removed seed is not redialed. Some voters may still connect to it, but without gossip it has no address for the others. */
function isolationChecks({ isConnected, log, members, nodeId, voters }: HealthInput): HealthCheck[] {
  if (log !== null || members.some(({ id }) => id !== nodeId)) return [];
  const others = voters.filter((id) => id !== nodeId);
  const unreachable = others.filter((id) => !isConnected(id));
  // With no connection at all, the quorum check gives the advice.
  if (unreachable.length === 0 || unreachable.length === others.length) return [];
  const detail = `gossip knows no other node, and there is no connection to ${unreachable.join(', ')}: add a running node to \`join\``;
  return [{ name: 'quorum', ok: false, detail, isRequired: false }];
}

/** Problems of other nodes, which do not make this node unready. */
function peerChecks({ members, paths }: HealthInput): HealthCheck[] {
  const absent = members.filter(({ state }) => state === 'Suspect' || state === 'Dead');
  const poor = paths.flatMap(({ peer, state, work }) => {
    if (state === 'degraded' || state === 'down') return [`${peer} is ${state}`];
    return work === 'failing' ? [`${peer} responds, but its requests fail`] : [];
  });
  return [
    {
      name: 'members',
      ok: absent.length === 0,
      detail:
        absent.length === 0
          ? `${members.length} known`
          : absent.map(({ id, state }) => `${id} is ${state}`).join(', '),
      isRequired: false,
    },
    {
      name: 'paths',
      ok: poor.length === 0,
      detail: poor.length === 0 ? `${paths.length} watched` : poor.join(', '),
      isRequired: false,
    },
  ];
}
