/** The metrics of a node, from all its parts. */
import { askUser } from '@cluster/core/support';
import { loadOf } from '../../base/database-load.ts';
import type { AllMetrics, ManagerMetrics, MetricValues } from '../../base/metrics.ts';
import type { DatabaseGroup } from '../../replication/replicas.ts';
import type { MonitoredNode } from './node-health.ts';

/** @param node null before the start. */
export function allMetrics(
  metrics: ManagerMetrics,
  node: MonitoredNode | null,
  isLeader: boolean,
): AllMetrics {
  const components = node?.components;
  const coordination = components?.coordination?.coordination;
  const log = node?.replicas.data?.log.status();
  return {
    topology: components?.membership.metrics() ?? {},
    communication: {
      ...components?.messenger.metrics(),
      ...metrics.values(['messages_refused', 'session_opens_refused']),
    },
    loadBalancer: {
      ...components?.balancer.metrics(),
      ...metrics.values([
        'queries_served',
        'queries_failed',
        'queries_retried',
        'reads_behind',
        'reads_waited',
        'retries_refused',
        'writes_proposed',
      ]),
      queries_routed: metrics.value('routes_given'),
      average_latency_ms: metrics.averageLatencyMs,
    },
    failover: {
      ...metrics.values([
        'failover_events',
        'leader_elections',
        'role_changes',
        'log_failures',
        'replica_corruptions',
        'replica_repairs',
        'transaction_recoveries',
      ]),
      ...node?.transactions?.metrics(),
      ...databaseMetrics(node?.replicas.groups ?? []),
      term: log?.term ?? 0,
      is_leader: Number(isLeader),
      life_held: Number(coordination?.lease.isHeld() === true),
      is_steward: Number(coordination?.controller.isServing === true),
      commit_index: log?.commitIndex ?? 0,
      applied_index: log?.appliedIndex ?? 0,
    },
    health: components?.paths.metrics() ?? {},
  };
}

/** Summarises the databases of a node: the longest apply in flight, and the oldest complete scrub. */
function databaseMetrics(groups: readonly DatabaseGroup[]): MetricValues {
  const scrubs = groups.flatMap(
    ({ database }) => askUser(undefined, 'database.scrubStatus()', () => database?.scrubStatus?.()) ?? [],
  );
  return {
    applying_ms: Math.max(0, ...groups.map(({ database }) => loadOf(database)?.applying?.elapsedMs ?? 0)),
    scrubbed_pages: scrubs.reduce((sum, { pagesVerified }) => sum + pagesVerified, 0),
    last_scrub_time_ms:
      scrubs.length === 0 ? 0 : Math.min(...scrubs.map(({ lastScrubAtMs }) => lastScrubAtMs ?? 0)),
  };
}

/** What `healthCheck()` adds to its report. */
export interface HealthSummary {
  /** Whether `status` is `healthy`: every check passes. Use `ready` for readiness probes. */
  readonly healthy: boolean;
  /** The same as `getAllMetrics()`. */
  readonly metrics: AllMetrics;
}
