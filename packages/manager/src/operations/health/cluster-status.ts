/** Collects the self-reported health of every node for `status()`. */
import type { LeadershipStatus } from '../../replication/leadership/leadership.ts';
import type { ArchiveStatus } from '../../recovery/archive/node-archive.ts';
import type { Survival } from './survival.ts';
import type { SlowResource } from '../../base/latency-watch.ts';
import type { NodeActivity, NodeHealth, StatusSections } from '../../network/messaging/health-schemas.ts';
import type { NodeInfo, NodeState } from '../../base/types.ts';
import type { HealthCheck } from './checks/check.ts';
import type { HealthReport } from './health-check.ts';
import { lossyLinks } from './link-figures.ts';
import type { PathView } from './ports.ts';
import type { ShardStatus } from './shard-status.ts';
import type { DrainStatus } from '../../topology/reconfiguration/drain/drains.ts';

/** A node of the cluster. */
export interface NodeStatus {
  readonly id: string;
  /** Its gossip address, `host:port`. */
  readonly addr: string;
  readonly state: NodeState;
  /** Whether it is a Raft voter, according to the queried node. */
  readonly votes: boolean;
  /** True for a node without a replica that can be promoted automatically; otherwise absent. */
  readonly isSpare?: boolean;
  /** True for a learner of the main group, such as a host of placed shards, also while it is down; otherwise absent. */
  readonly isLearner?: boolean;
  /** Null if it did not respond in time. */
  readonly health: NodeHealth | null;
  /** Its failing health checks that are not in `health.reasons`, and its lossy links, as `name: detail`. Absent if there are none. */
  readonly warnings?: readonly string[];
  /** Snapshots that it sends, and long entries that it applies. Absent if there are none, or it does not report them. */
  readonly activities?: readonly NodeActivity[];
  /** The resources for which its requests wait far longer than normal. This is advice, and does not affect `health`. Absent if there are none. */
  readonly slow?: readonly SlowResource[];
  /** The engine of its main database, such as `SQLite 3.53.4`. Absent if it has none, or did not respond. */
  readonly engine?: string;
}

/** The result of `status()`. */
export interface ClusterStatus {
  /** The queried node. */
  readonly nodeId: string;
  readonly leaderId: string | null;
  /** Sorted by name. Includes voters and learners that are no longer in the member list. */
  readonly nodes: readonly NodeStatus[];
  /** The failure tolerance of the voters. */
  readonly survives?: Survival;
  /** Sorted by group, without the main database. */
  readonly shards?: readonly ShardStatus[];
  /** The hosts that are being removed. Absent unless `shards.replicas` is a number. */
  readonly drains?: readonly DrainStatus[];
  /** Absent without continuous backup. */
  readonly backups?: ArchiveStatus;
}

const checkText = ({ name, detail }: HealthCheck): string => `${name}: ${detail}`;

const reasonsAmong = (checks: readonly HealthCheck[]): readonly HealthCheck[] =>
  checks
    .filter(({ name, ok, isRequired }) => !ok && (isRequired || name === 'disk' || name === 'participants'))
    .slice(0, 64);

/** The failing checks that `nodeHealth` omits, and lossy links. */
export function warningsOf({ checks }: HealthReport, paths: readonly PathView[]): readonly string[] {
  const reasons = reasonsAmong(checks);
  const failing = checks.filter((check) => !check.ok && !reasons.includes(check)).map(checkText);
  const lossy = lossyLinks(paths).join(', ');
  return lossy === '' ? failing : [...failing, `paths: ${lossy}`];
}

export const nodeHealth = (
  { ready, checks }: HealthReport,
  { role, term, commitIndex, appliedIndex }: LeadershipStatus,
  certificateExpiresSeconds: number | null,
): NodeHealth => ({
  ready,
  reasons: reasonsAmong(checks).map(checkText),
  role,
  term,
  commitIndex,
  appliedIndex,
  certificateExpiresSeconds,
});

export interface StatusSurvey {
  readonly nodeId: string;
  readonly leaderId: string | null;
  readonly voters: Promise<readonly string[]>;
  /** @param responsive the voters that have responded, which a node without a replica can ask. */
  readonly learners: (responsive: readonly string[]) => Promise<readonly string[]>;
  readonly members: readonly NodeInfo[];
  /** What a member reports about itself. */
  readonly sectionsOf: (member: NodeInfo) => Promise<StatusSections>;
  /** Whether a node without a replica can be promoted automatically. */
  readonly isSpare: (nodeId: string, responds: boolean) => Promise<boolean>;
}

export async function surveyStatus(survey: StatusSurvey): Promise<ClusterStatus> {
  const { nodeId, leaderId, voters: reportedVoters, learners, members, sectionsOf, isSpare } = survey;
  const known = await Promise.all(
    members.map(async (member): Promise<NodeStatus> => {
      const { id, addr, state } = member;
      const { health = null, diagnosis: work, engine = null } = await sectionsOf(member);
      const votes = (await reportedVoters).includes(id);
      const hasReplica = votes || (health?.role ?? 'none') !== 'none';
      return {
        id,
        addr,
        state,
        votes,
        ...(!hasReplica && (await isSpare(id, health !== null)) ? { isSpare: true } : {}),
        health,
        ...(work?.warnings.length ? { warnings: work.warnings } : {}),
        ...(work?.activities.length ? { activities: work.activities } : {}),
        ...(work?.slow.length ? { slow: work.slow } : {}),
        ...(engine === null ? {} : { engine }),
      };
    }),
  );
  const voters = await reportedVoters;
  const responsive = known.flatMap(({ id, votes, health }) => (votes && health !== null ? id : []));
  const nonVoters = await learners(responsive);
  const lost = [...new Set([...voters, ...nonVoters])].filter(
    (replica) => !members.some(({ id }) => id === replica),
  );
  const nodes = [
    ...known,
    ...lost.map((id) => ({ id, addr: '', state: 'Dead' as const, votes: voters.includes(id), health: null })),
  ].map((node: NodeStatus): NodeStatus => {
    // A node that does not respond cannot tell that it has a replica.
    const { isSpare: seemsSpare, ...member } = node;
    if (nonVoters.includes(node.id) && !node.votes) return { ...member, isLearner: true };
    return seemsSpare === true ? node : member;
  });
  // A gateway has no Raft log from which to learn the leader.
  const leader = leaderId ?? known.find(({ health }) => health?.role === 'leader')?.id ?? null;
  return { nodeId, leaderId: leader, nodes: nodes.toSorted((a, b) => (a.id < b.id ? -1 : 1)) };
}

/** The progress of all snapshots that a node is being sent, as a string that changes with it. */
export const snapshotsTo = (nodeId: string, { nodes }: ClusterStatus): string =>
  nodes
    .flatMap(({ activities = [] }) => activities)
    .flatMap((one) =>
      one.type === 'snapshot' && one.to === nodeId ? `${one.database} ${one.phase} ${one.bytes}` : [],
    )
    .join();

/** The progress of a drain, as a string that changes with it; null if the node is not draining. Its moves may queue behind any others. */
export function drainProgress(nodeId: string, status: ClusterStatus): string | null {
  const drain = status.drains?.find((one) => one.nodeId === nodeId);
  return drain === undefined
    ? null
    : `${drain.groups.length} ${status.nodes.map(({ id }) => snapshotsTo(id, status)).join('')}`;
}
