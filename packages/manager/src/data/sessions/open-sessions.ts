/** Wires sessions into a running node. */
import type { ClusterError, EventHub } from '@cluster/core';
import { coordinationSettings } from '@cluster/leases/support';
import { sessionsConfigSchema } from '@cluster/sessions/support';
import type { ManagerMetrics } from '../../base/metrics.ts';
import type { NodeContext } from '../../base/context.ts';
import type { CoordinationPort } from '../../replication/coordination/ports.ts';
import { asClusterError } from '../../base/errors.ts';
import type { MembershipPort } from '../../network/membership/ports.ts';
import type { InFlightCalls } from '../../network/messaging/in-flight-calls.ts';
import type { Tracing } from '../../network/tracing/tracing.ts';
import type { ClusterEvent } from '../../base/types.ts';
import { NodeSessions, type NodeSessionsOptions } from './node-sessions.ts';

export interface OpenSessionsOptions extends Pick<
  NodeSessionsOptions,
  'datacenterOf' | 'guard' | 'messenger'
> {
  readonly context: NodeContext;
  readonly tracing: Tracing | undefined;
  readonly controlStore: CoordinationPort | null;
  readonly membership: MembershipPort;
  readonly inFlight: InFlightCalls;
  readonly events: EventHub<ClusterEvent>;
  readonly metrics: ManagerMetrics;
  readonly onBug: (error: ClusterError) => void;
}

/** Longer than a leader election in the control store group. */
const withoutRecordsMs = 5000;

/** Null if `coordination` is false, because then no control store records the slot owners. */
export function openSessions(options: OpenSessionsOptions): NodeSessions | null {
  const { context, controlStore, events, metrics, tracing } = options;
  const { config, clock, nodeId, tracer, wallClock } = context;
  const settings = coordinationSettings(config.coordination);
  if (controlStore === null || settings === null) return null;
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
    config: sessionsConfigSchema.parse(config.sessions ?? {}),
    leaseTtlMs: settings.leaseTtlMs,
    withoutRecordsMs: settings.etcd === undefined ? withoutRecordsMs : Infinity,
    timeoutMs: config.queryTimeoutMs,
    members: () => options.membership.members(),
    datacenterOf: options.datacenterOf,
    onMoved: (move) => events.publish({ type: 'SlotMoved', ...move, at: wallClock.nowMs() }),
    onMigrated: () => metrics.add('session_migrations'),
    onBug: (error) => options.onBug(asClusterError(error)),
  });
}
