/** The counters of the manager itself. The other packages have theirs in the same registry. */
import type { Counter, Metrics } from '@cluster/core';

const counterHelp = {
  queries_served: 'Reads executed on this node',
  queries_failed: 'Queries that ended in an error, the statement’s own included',
  queries_retried: 'Reads tried again on another replica',
  reads_behind: 'Reads refused here because this replica is too far behind',
  reads_waited: 'Reads that had to wait here for the point in the log that they asked for',
  retries_refused: 'Retries that the retry budget did not allow',
  writes_proposed: 'Writes taken into the replicated log through this node',
  routes_given: 'Routes chosen for queries',
  partition_detections: 'Times this node was cut off from half of the members or more',
  messages_refused: 'Messages from peers that were none',
  session_opens_refused: 'Sessions a client wanted to open faster than it may',
  failover_events:
    'Failovers of nodes that are done and were not planned; changes of leader while no node needs a lease',
  leader_elections: 'Leaders of the replicated log seen',
  session_migrations: 'Sessions opened here that another node has served',
  rolling_restarts: 'Rolling restarts carried out from here to their end',
  role_changes: 'Changes of this node’s role in the replicated log',
  transaction_recoveries: 'Prepared transactions settled here without their coordinator',
  copies_differ: 'Times the data here was found to differ from that of another node',
  log_failures: 'Times the replicated log of this node stopped by an error',
} as const;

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
  #latencySumMs = 0;
  #latencyCount = 0;

  constructor(metrics: Metrics) {
    const names = Object.keys(counterHelp) as CounterName[];
    this.#counters = Object.fromEntries(
      names.map((name) => [name, metrics.counter(name, { help: counterHelp[name] })]),
    ) as Record<CounterName, Counter>;
    this.#latency = metrics.histogram('query_latency_ms', { help: 'Time from query() to its result' });
  }

  add(name: CounterName): void {
    this.#counters[name].add();
    this.#values.set(name, this.value(name) + 1);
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
