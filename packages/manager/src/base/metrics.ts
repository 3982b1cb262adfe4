/** The manager's own counters. The other packages use the same registry. */
import type { Counter, Metrics } from '@cluster/core';
import { priorities, type Priority, rankOf, type Ticket } from '@cluster/core/support';

const counterHelp = {
  queries_served: 'Reads executed on this node',
  queries_failed: 'Queries that failed, including SQL errors',
  queries_retried: 'Reads retried on another replica',
  reads_behind: 'Reads rejected because of the replication lag of this replica',
  reads_waited: 'Reads that waited for this replica to apply the required log index',
  retries_refused: 'Retries denied by the retry budget',
  writes_proposed: 'Writes proposed to Raft through this node',
  routes_given: 'Routes chosen for queries',
  partition_detections: 'Times this node lost contact with at least half of the members',
  messages_refused: 'Malformed messages received from peers',
  session_opens_refused: 'Client session requests rejected by the rate limit',
  failover_events: 'Completed unplanned node failovers, or leader changes while no node holds a lease',
  leader_elections: 'Raft leader changes seen by this node',
  session_migrations: 'Sessions that migrated to this node',
  rolling_restarts: 'Rolling restarts that this node coordinated to completion',
  role_changes: 'Changes of the Raft role of this node',
  transaction_recoveries: 'In-doubt transactions resolved on this node without their coordinator',
  copies_differ: 'Checksum mismatches between this replica and another',
  replica_corruptions: 'Times the data or the Raft log of a replica on this node was found corrupt',
  replica_repairs: 'Completed repairs of corrupt replicas on this node',
  log_failures: 'Failures of the local Raft log',
} as const;

const shardCounterHelp = {
  shard_reads: "Reads executed on this node's replica of a shard",
  shard_writes: "Writes proposed through this node's replica of a shard",
} as const;

/** Null for the main group. */
export function shardCounter(
  metrics: Metrics,
  name: keyof typeof shardCounterHelp,
  group: number | undefined,
): Counter | null {
  return group
    ? metrics.counter(name, { help: shardCounterHelp[name], labels: { group: String(group) } })
    : null;
}

export type CounterName = keyof typeof counterHelp;

/** Numbers by name. Counters only rise; names carry their unit. */
export type MetricValues = Readonly<Record<string, number>>;

/** The result of `getAllMetrics()`: numbers by subject and name. */
export interface AllMetrics {
  /** `ping_count`, `members_alive`, … */
  readonly topology: MetricValues;
  /** `messages_sent`, `bytes_sent`, … */
  readonly communication: MetricValues;
  /** `queries_routed`, `queries_served`, `average_latency_ms`, … */
  readonly loadBalancer: MetricValues;
  /** `failover_events`, `term`, `commit_index`, … */
  readonly failover: MetricValues;
  /** `average_latency_ms`, `p99_latency_ms`, `paths_up`, … */
  readonly health: MetricValues;
}

export class ManagerMetrics {
  readonly #counters: Readonly<Record<CounterName, Counter>>;
  readonly #values = new Map<CounterName, number>();
  readonly #latency: { observe(value: number): void };
  readonly #metrics: Metrics;
  /** By the rank of the priority. */
  readonly #waits: readonly { observe(value: number): void }[];
  readonly #shed: readonly Counter[];
  #latencySumMs = 0;
  #latencyCount = 0;

  constructor(metrics: Metrics) {
    this.#metrics = metrics;
    const names = Object.keys(counterHelp) as CounterName[];
    this.#counters = Object.fromEntries(
      names.map((name) => [name, metrics.counter(name, { help: counterHelp[name] })]),
    ) as Record<CounterName, Counter>;
    this.#latency = metrics.histogram('query_latency_ms', { help: 'Latency of query()' });
    this.#waits = priorities.map((priority) =>
      metrics.histogram('query_wait_ms', {
        help: 'Time that a query waited in queues',
        labels: { priority },
      }),
    );
    this.#shed = priorities.map((priority) =>
      metrics.counter('queries_shed', {
        help: 'Queries rejected or displaced at maxPendingQueries',
        labels: { priority },
      }),
    );
  }

  /** Ends the ticket of a query, and records its wait. */
  queryEnded(ticket: Ticket): void {
    ticket.unfollow();
    this.#waits[rankOf(ticket.priority)]?.observe(ticket.waitedMs);
  }

  queryShed(priority: Priority): void {
    this.#shed[rankOf(priority)]?.add();
  }

  add(name: CounterName): void {
    this.#counters[name].add();
    this.#values.set(name, this.value(name) + 1);
  }

  ofShard(name: keyof typeof shardCounterHelp, group: number | undefined): Counter | null {
    return shardCounter(this.#metrics, name, group);
  }

  value(name: CounterName): number {
    return this.#values.get(name) ?? 0;
  }

  queryTook(ms: number): void {
    this.#latency.observe(ms);
    this.#latencySumMs += ms;
    this.#latencyCount++;
  }

  get averageLatencyMs(): number {
    return this.#latencyCount === 0 ? 0 : this.#latencySumMs / this.#latencyCount;
  }

  values(names: readonly CounterName[]): MetricValues {
    return Object.fromEntries(names.map((name) => [name, this.value(name)]));
  }
}
