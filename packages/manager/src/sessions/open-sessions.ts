/** Creates the sessions and rolling restarts of a running manager from its other parts. */
import { coordinationSettings } from '@cluster/leases';
import { sessionsConfigSchema } from '@cluster/sessions';
import type { LogComponent } from '../replication/ports.ts';
import { asClusterError } from '../errors.ts';
import type { RestartGroup } from '../restart/agent.ts';
import type { NodeInfo } from '../types.ts';
import type { Environment } from '../environment.ts';
import { NodeSessions } from './node-sessions.ts';
import type { Runtime } from '../runtime.ts';

export interface OpenSessionsOptions {
  readonly environment: Environment;
  readonly runtime: Runtime;
  readonly node: (id: string) => NodeInfo;
  readonly onBug: (error: unknown) => void;
}

const handoverMs = 2000;
/** Longer than an election of the records' log. */
const withoutRecordsMs = 5000;
/** During these steps of its restart, a node gets no queries. */
const downSteps: ReadonlySet<string> = new Set(['draining', 'restarting', 'returning']);

/** Null if `coordination` is false, because then there are no records of who owns which slot. */
export function openSessions({
  environment,
  runtime,
  node,
  onBug,
}: OpenSessionsOptions): NodeSessions | null {
  const { config, clock, nodeId, tracer, wallClock } = environment;
  const { coordination, components, events, metrics } = runtime;
  const settings = coordinationSettings(config.coordination);
  if (coordination === null || settings === null) return null;
  /** The node that gets no queries, because a rolling restart takes it down. */
  let drained: string | null = null;
  const isDurable = config.dataDir !== undefined;
  return new NodeSessions({
    nodeId,
    clock,
    wallClock,
    running: environment.asyncContext?.(),
    markShared: environment.markShared,
    afterTurn: environment.afterTurn,
    afterCallback: environment.afterCallback,
    tracer,
    coordination,
    messenger: components.messenger,
    guard: runtime.guard,
    beginCall: () => runtime.underWay.begin(),
    config: sessionsConfigSchema.parse(config.sessions ?? {}),
    lifeTtlMs: settings.lifeTtlMs,
    withoutRecordsMs: settings.etcd === undefined ? withoutRecordsMs : Infinity,
    timeoutMs: config.queryTimeoutMs,
    members: () => components.membership.members(),
    node,
    datacenterOf: components.datacenterOf,
    groups: () => {
      const { log: data, coordination: records } = runtime.components;
      const shards = runtime.shardLogs.logs.map((shard, at) => [`shard ${at + 1}`, shard] as const);
      const logs = [['data', data] as const, ['records', records?.log?.() ?? null] as const, ...shards];
      return logs.flatMap(([name, log]) => (log === null ? [] : [groupOf(name, log, isDurable)]));
    },
    transactions: () => {
      const { transactions_open: count = 0, oldest_transaction_in_doubt_ms: oldestMs = 0 } =
        runtime.transactions?.metrics() ?? {};
      return { count, oldestMs };
    },
    onMoved: (move) => events.publish({ type: 'SlotMoved', ...move, at: wallClock.nowMs() }),
    onMigrated: () => metrics.add('session_migrations'),
    onRestartProgress: (progress) => {
      const leaving = progress !== null && downSteps.has(progress.step) ? progress.nodeId : null;
      const { balancer } = runtime.components;
      if (leaving !== null) balancer.drain?.(leaving);
      if (drained !== null && drained !== leaving) balancer.resume?.(drained);
      drained = leaving;
      if (progress !== null)
        events.publish({ type: 'RestartProgressed', ...progress, at: wallClock.nowMs() });
    },
    onRestarted: () => metrics.add('rolling_restarts'),
    onBug: (error) => onBug(asClusterError(error)),
  });
}

function groupOf(name: string, log: LogComponent, isDurable: boolean): RestartGroup {
  return {
    report: () => {
      const { role, commitIndex, appliedIndex, voters, membersIndex } = log.status();
      const isChanging = membersIndex > commitIndex;
      return {
        name,
        isLeader: role === 'leader',
        isDurable,
        commitIndex,
        appliedIndex,
        voters: [...voters],
        isChanging,
      };
    },
    transferLeadership: (to) => {
      log.transferLeadership?.(to, { timeoutMs: handoverMs }).catch(() => undefined);
    },
  };
}
