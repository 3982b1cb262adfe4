/** Collects the self-reported health of every node for `status()`. */
import { type CallOptions, decodeJson, encodeJson } from '@cluster/core';
import * as z from 'zod';
import type { MessengerComponent } from '../messaging/ports.ts';
import type { LeadershipStatus } from '../replication/leadership.ts';
import type { Survival } from './survival.ts';
import { controlTypeIds } from '../messaging/control-messages.ts';
import type { NodeInfo, NodeState } from '../types.ts';
import type { HealthReport } from './health-check.ts';
import { activitiesSchema, type NodeActivity } from './node-activity.ts';

const index = z.number().int().min(0);

/** Unknown fields, of a later release, are ignored. */
const nodeHealthSchema = z.object({
  ready: z.boolean(),
  /** Why it is not ready, and what waits for its disk. */
  reasons: z.array(z.string()).max(64),
  /** `none` on a node that is not a member of the Raft group. */
  role: z.enum(['follower', 'preCandidate', 'candidate', 'leader', 'learner', 'none']),
  term: index,
  commitIndex: index,
  appliedIndex: index,
  /** Seconds until the certificate of the node expires; null where it is not known. */
  certificateExpiresSeconds: z.number().nullable(),
});

/** The health that a node reports. */
export type NodeHealth = z.output<typeof nodeHealthSchema>;

/** A node of the cluster. */
export interface NodeStatus {
  readonly id: string;
  /** Its gossip address, `host:port`. */
  readonly addr: string;
  readonly state: NodeState;
  /** Whether it is a Raft voter, according to the queried node. */
  readonly votes: boolean;
  /** Null if it did not respond in time, or runs a release without this report. */
  readonly health: NodeHealth | null;
  /** Snapshots that it sends, and long entries that it applies. Absent if there are none, or it does not report them. */
  readonly activities?: readonly NodeActivity[];
  /** The engine of its main database, such as `SQLite 3.53.4`. Absent if it has none, or did not respond. */
  readonly engine?: string;
}

/** The result of `status()`. */
export interface ClusterStatus {
  /** The queried node. */
  readonly nodeId: string;
  readonly leaderId: string | null;
  /** Sorted by name. Includes voters that are no longer in the member list. */
  readonly nodes: readonly NodeStatus[];
  /** The failure tolerance of the voters. Absent in a response from an older release. */
  readonly survives?: Survival;
}

const accepted = { expected: 'node health report', bytesMax: 64 * 1024 };

export const encodeNodeHealth = (health: NodeHealth): Uint8Array => encodeJson(health);

export const nodeHealth = (
  { ready, checks }: HealthReport,
  { role, term, commitIndex, appliedIndex }: LeadershipStatus,
  certificateExpiresSeconds: number | null,
): NodeHealth => ({
  ready,
  reasons: checks
    .filter(({ name, ok, isRequired }) => !ok && (isRequired || name === 'disk'))
    .map(({ name, detail }) => `${name}: ${detail}`)
    .slice(0, 64),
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
  readonly members: readonly NodeInfo[];
  readonly messenger: Pick<MessengerComponent, 'request'>;
  /** Asks a node for its engine. `hasReplica` tells whether a node of an older release, which cannot say, has one at all. */
  readonly engineOf: (nodeId: string, hasReplica: boolean) => Promise<string | null>;
  readonly own: { readonly health: NodeHealth; readonly activities: readonly NodeActivity[] };
}

const timeoutMsDefault = 2000;

export async function surveyStatus(
  { nodeId, leaderId, voters: reportedVoters, members, messenger, engineOf, own }: StatusSurvey,
  { timeoutMs = timeoutMsDefault, signal }: CallOptions,
): Promise<ClusterStatus> {
  const ask = async <T>(member: NodeInfo, typeId: number, schema: z.ZodType<T>): Promise<T | null> => {
    const { id, state, transportAddr } = member;
    if (state === 'Dead' || state === 'Left' || transportAddr === null) return null;
    try {
      const call = { timeoutMs, signal, failFast: true };
      return decodeJson(schema, await messenger.request(id, typeId, new Uint8Array(0), call), accepted);
    } catch {
      return null;
    }
  };
  const known = await Promise.all(
    members.map(async (member): Promise<NodeStatus> => {
      const { id, addr, state } = member;
      const [health, activities] =
        id === nodeId
          ? [own.health, own.activities]
          : await Promise.all([
              ask(member, controlTypeIds.nodeHealth, nodeHealthSchema),
              ask(member, controlTypeIds.nodeActivity, activitiesSchema),
            ]);
      const engine = health && (await engineOf(id, health.role !== 'none'));
      return {
        id,
        addr,
        state,
        votes: (await reportedVoters).includes(id),
        health,
        ...(activities?.length ? { activities } : {}),
        ...(engine === null ? {} : { engine }),
      };
    }),
  );
  const lost = (await reportedVoters).filter((voter) => !members.some(({ id }) => id === voter));
  const nodes = [
    ...known,
    ...lost.map((id) => ({ id, addr: '', state: 'Dead' as const, votes: true, health: null })),
  ];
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
