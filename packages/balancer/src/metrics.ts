import type { Counter, Gauge, Metrics } from '@cluster/core';
import { type StrategyName, strategyNames } from './config.ts';
import type { RouteReason } from './core/explanation.ts';
import type { BalancerEffect, EndpointChange } from './core/messages.ts';

type Counts<K extends string> = Readonly<Record<K, Counter>>;

function counters<K extends string>(
  metrics: Metrics,
  name: string,
  help: string,
  label: string,
  values: readonly K[],
) {
  return Object.fromEntries(
    values.map((value) => [value, metrics.counter(name, { help, labels: { [label]: value } })]),
  ) as Counts<K>;
}

const totals = {
  routing_failures: 'Requests for which no endpoint was available',
  locality_hits: 'Requests routed to a replica of their key or, without a key, within the datacenter',
  cross_dc_queries: 'Requests routed to another datacenter',
  hotspots_detected: 'Hot spots detected',
  hedged_requests: 'Hedged requests sent',
  rebalance_operations: 'Hot-key mitigations and session moves',
} as const;
export type TotalName = keyof typeof totals;
export const totalNames = Object.keys(totals) as readonly TotalName[];

/** Names and meanings of what the balancer counts. */
export class BalancerMetrics {
  readonly #metrics: Metrics;
  readonly #labelsMax: number;
  readonly #inFlight = new Map<string, Gauge>();
  readonly #routed: Counts<StrategyName>;
  readonly #reasons: Counts<RouteReason>;
  readonly #expired: Counts<'time' | 'overflow'>;
  readonly #ignored: Counts<'outcome' | 'report' | 'replicas' | 'session'>;
  readonly #events: Counts<EndpointChange['type']>;
  readonly #notRouted: Counter;
  readonly #totals: Counts<TotalName>;

  /** @param labelsMax nodes that get a gauge of their own. */
  constructor(metrics: Metrics, labelsMax: number) {
    this.#metrics = metrics;
    this.#labelsMax = labelsMax;
    this.#routed = counters(metrics, 'queries_routed', 'Requests routed', 'strategy', strategyNames);
    this.#reasons = counters(metrics, 'routes', 'Routes, by the reason for the pick', 'reason', [
      'strategy',
      'probe',
      'panic',
    ]);
    this.#expired = counters(metrics, 'route_expired', 'Routes closed without an outcome', 'cause', [
      'time',
      'overflow',
    ]);
    this.#ignored = counters(
      metrics,
      'balancer_ignored',
      'Ignored input: late outcomes, invalid load reports, invalid replica lists, and sessions over the limit',
      'what',
      ['outcome', 'report', 'replicas', 'session'],
    );
    this.#events = {
      Ejected: metrics.counter('ejections', { help: 'Endpoint ejections' }),
      EjectionRefused: metrics.counter('ejections_refused', {
        help: 'Ejections skipped because the remaining endpoints could not carry the load',
      }),
      Probing: metrics.counter('endpoint_probes_opened', {
        help: 'Times an endpoint became half-open',
      }),
      Restored: metrics.counter('endpoints_restored', {
        help: 'Endpoints back in service after a successful probe',
      }),
      Draining: metrics.counter('endpoints_drained', { help: 'Drains started' }),
    };
    this.#totals = Object.fromEntries(
      totalNames.map((name) => [name, metrics.counter(name, { help: totals[name] })]),
    ) as Counts<TotalName>;
    this.#notRouted = metrics.counter('queries_not_routed', {
      help: 'Requests for which no endpoint was available',
    });
  }

  count(effect: Exclude<BalancerEffect, { type: 'routed' | 'explained' }>): void {
    switch (effect.type) {
      case 'notRouted':
        return this.notRouted();
      case 'closed':
        return this.setInFlight(effect.nodeId, effect.inFlight);
      case 'expired':
        return this.#expired[effect.cause].add();
      case 'ignored':
        return this.ignored(effect.what);
      case 'notify':
        return this.#events[effect.event.type].add();
    }
  }

  routed(strategy: StrategyName, reason: RouteReason, nodeId: string, inFlight: number): void {
    this.#routed[strategy].add();
    this.#reasons[reason].add();
    this.setInFlight(nodeId, inFlight);
  }

  notRouted(): void {
    this.#notRouted.add();
  }

  add(name: TotalName): void {
    this.#totals[name].add();
  }

  ignored(what: 'outcome' | 'report' | 'replicas' | 'session'): void {
    this.#ignored[what].add();
  }

  /** Removes the gauges of all other nodes. */
  retain(nodeIds: ReadonlySet<string>): void {
    if (this.#metrics.remove === undefined) return;
    for (const node of this.#inFlight.keys()) {
      if (nodeIds.has(node)) continue;
      this.#inFlight.delete(node);
      this.#metrics.remove('endpoint_in_flight', { node });
    }
  }

  setInFlight(nodeId: string, inFlight: number): void {
    let gauge = this.#inFlight.get(nodeId);
    if (gauge === undefined) {
      if (this.#inFlight.size >= this.#labelsMax) return;
      gauge = this.#metrics.gauge('endpoint_in_flight', {
        help: 'Requests of this balancer in flight',
        labels: { node: nodeId },
      });
      this.#inFlight.set(nodeId, gauge);
    }
    gauge.set(inFlight);
  }
}
