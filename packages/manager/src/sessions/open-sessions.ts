/** Wires sessions and rolling restarts into a running node. */
import type { ClusterError, EventHub } from '@cluster/core';
import { withStandardNames } from '@cluster/core/support';
import { coordinationSettings } from '@cluster/leases';
import { sessionsConfigSchema } from '@cluster/sessions';
import type { ManagerMetrics } from '../base/metrics.ts';
import type { CompleteContext } from '../context.ts';
import type { CoordinationPort } from '../coordination/ports.ts';
import { asClusterError, managerError } from '../errors.ts';
import type { NodeMembership } from '../membership/node-membership.ts';
import type { MembershipPort } from '../membership/ports.ts';
import type { InFlightCalls } from '../messaging/in-flight-calls.ts';
import type { BalancerPort } from '../queries/ports.ts';
import { mainGroup } from '../replication/durable-state.ts';
import { groupName, replicaIn } from '../replication/fault-tolerance.ts';
import type { CompleteLog } from '../replication/ports.ts';
import type { Replicas } from '../replication/replicas.ts';
import type { VoterReports } from '../replication/voter-reports.ts';
import type { RestartGroup } from '../restart/agent.ts';
import type { Tracing } from '../tracing/tracing.ts';
import type { NodeTransactions } from '../transactions/node-transactions.ts';
import type { ClusterEvent } from '../types.ts';
import { NodeSessions, type NodeSessionsOptions } from './node-sessions.ts';

export interface OpenSessionsOptions extends Pick<
  NodeSessionsOptions,
  'datacenterOf' | 'guard' | 'messenger'
> {
  readonly context: CompleteContext;
  readonly tracing: Tracing | undefined;
  readonly controlStore: CoordinationPort | null;
  readonly membership: MembershipPort;
  readonly members: NodeMembership;
  readonly replicas: Replicas;
  readonly reports: Pick<VoterReports, 'own'>;
  readonly balancer: BalancerPort;
  readonly transactions: NodeTransactions | null;
  readonly inFlight: InFlightCalls;
  readonly events: EventHub<ClusterEvent>;
  readonly metrics: ManagerMetrics;
  readonly onBug: (error: ClusterError) => void;
}

const handoverMs = 2000;
/** Longer than a leader election in the control store group. */
const withoutRecordsMs = 5000;
/** During these steps of its restart, a node gets no queries. */
const downSteps: ReadonlySet<string> = new Set(['draining', 'restarting', 'returning']);

/** Null if `coordination` is false, because then no control store records the slot owners. */
export function openSessions(options: OpenSessionsOptions): NodeSessions | null {
  const { balancer, context, controlStore, events, members, metrics, replicas, tracing } = options;
  const { config, clock, nodeId, tracer, wallClock } = context;
  const settings = coordinationSettings(config.coordination);
  if (controlStore === null || settings === null) return null;
  /** The node that gets no queries, because a rolling restart takes it down. */
  let drained: string | null = null;
  const isDurable = config.dataDir !== undefined;
  return new NodeSessions({
    nodeId,
    clock,
    wallClock,
    logger: context.logger,
    running: context.asyncContext?.(),
    markShared: context.markShared,
    traceparent: tracing && (() => tracing.current()),
    knownSessions: context.knownSessions,
    afterTurn: context.afterTurn,
    afterCallback: context.afterCallback,
    tracer,
    coordination: controlStore.coordination,
    messenger: options.messenger,
    guard: options.guard,
    beginCall: () => options.inFlight.begin(),
    config: withStandardNames(sessionsConfigSchema.parse(config.sessions ?? {})),
    leaseTtlMs: settings.leaseTtlMs,
    withoutRecordsMs: settings.etcd === undefined ? withoutRecordsMs : Infinity,
    timeoutMs: config.queryTimeoutMs,
    members: () => options.membership.members(),
    node: (id) => {
      const node = members.nodes().find((member) => member.id === id);
      if (node !== undefined) return node;
      throw managerError('MANAGER_NO_ENDPOINT', `${id} is not a member of the cluster.`);
    },
    datacenterOf: options.datacenterOf,
    groups: () => {
      const shards = replicas.databases
        .filter(({ group }) => group !== mainGroup)
        .map(({ group }, at) => [`shard ${at + 1}`, groupName(group), replicas.logOf(group)] as const);
      const logs = [
        ['data', 'data', replicas.mainLog] as const,
        ['records', 'records', controlStore.log()] as const,
        ...shards,
      ];
      const { own } = options.reports;
      return logs.flatMap(([name, group, log]) => {
        const isSound = ['voting', 'none'].includes(replicaIn(own, group)?.state ?? 'none');
        return log === null ? [] : [groupOf(name, log, isDurable, isSound)];
      });
    },
    transactions: () => {
      const { transactions_open: count = 0 } = options.transactions?.metrics() ?? {};
      // A failing `finish` does not count, because a restart with new settings may be what fixes it.
      return { count, oldestMs: options.transactions?.oldestUndecidedMs ?? 0 };
    },
    onMoved: (move) => events.publish({ type: 'SlotMoved', ...move, at: wallClock.nowMs() }),
    onMigrated: () => metrics.add('session_migrations'),
    onRestartProgress: (progress) => {
      const leaving = progress !== null && downSteps.has(progress.step) ? progress.nodeId : null;
      if (leaving !== null) balancer.drain(leaving);
      if (drained !== null && drained !== leaving) balancer.resume(drained);
      drained = leaving;
      if (progress !== null)
        events.publish({ type: 'RestartProgressed', ...progress, at: wallClock.nowMs() });
    },
    onRestarted: () => metrics.add('rolling_restarts'),
    onBug: (error) => options.onBug(asClusterError(error)),
  });
}

/** @param isSound false for a voter that lacks its data or its vote. It reports no progress, so that no coordinator counts it. */
function groupOf(name: string, log: CompleteLog, isDurable: boolean, isSound: boolean): RestartGroup {
  return {
    report: () => {
      const { role, commitIndex, appliedIndex, voters, membersIndex } = log.status();
      const isChanging = membersIndex > commitIndex;
      return {
        name,
        isLeader: role === 'leader',
        isDurable,
        commitIndex,
        appliedIndex: isSound ? appliedIndex : 0,
        voters: [...voters],
        isChanging,
      };
    },
    transferLeadership: (to) => {
      log.transferLeadership(to, { timeoutMs: handoverMs }).catch(() => undefined);
    },
  };
}
