import type { Counter, Gauge, Histogram, MetricOptions, Metrics } from '@cluster/core';
import type { HealthEffect, HealthEvent, LossCause } from './core/messages.ts';
import type { PathQuality } from './core/path.ts';

interface PeerSeries {
  readonly checks: Counter;
  readonly failedChecks: Counter;
  readonly optimizations: Counter;
  readonly latency: Histogram;
  readonly score: Gauge;
  /** Created with the first measurement: an unknown loss must not look like no loss. */
  loss: Gauge | null;
  bandwidth: Gauge | null;
}

const peerMetrics = [
  'health_checks',
  'failed_health_checks',
  'route_optimizations',
  'peer_latency_ms',
  'peer_quality_score',
  'packet_loss_rate',
  'bandwidth_mbps',
];
/** How many unwatched peers keep their series, so that a peer's last failures are still scraped, and its restart resets no counter. */
const unwatchedMax = 16;

/** The health monitor's metrics, with their names and descriptions. */
export class HealthMetrics {
  readonly #metrics: Metrics;
  readonly #peersMax: number;
  readonly #peers = new Map<string, PeerSeries>();
  /** The peers among them whose path is not watched, oldest first. */
  readonly #unwatched = new Set<string>();
  readonly #failures: Readonly<Record<LossCause, Counter>>;
  readonly #changes: Readonly<Record<HealthEvent['type'], Counter>>;
  readonly #ignored: Counter;
  readonly #refused: Counter;
  readonly #average: Gauge;
  readonly #paths: Gauge;

  /** @param peersMax peers that get series of their own. */
  constructor(metrics: Metrics, peersMax: number) {
    this.#metrics = metrics;
    this.#peersMax = peersMax;
    const failures = (cause: LossCause): Counter =>
      metrics.counter('probe_failures', { help: 'Failed probes, by cause', labels: { cause } });
    const changes = (to: HealthEvent['type']): Counter =>
      metrics.counter('path_changes', {
        help: 'Path events, by type',
        labels: { to },
      });
    this.#failures = { timeout: failures('timeout'), error: failures('error'), invalid: failures('invalid') };
    this.#changes = {
      Up: changes('Up'),
      Degraded: changes('Degraded'),
      Down: changes('Down'),
      Failing: changes('Failing'),
      Working: changes('Working'),
      Relayed: changes('Relayed'),
      Direct: changes('Direct'),
    };
    this.#ignored = metrics.counter('probe_completions_ignored', {
      help: 'Late or duplicate probe responses',
    });
    this.#refused = metrics.counter('paths_refused', { help: 'Paths not watched because of pathsMax' });
    this.#average = metrics.gauge('average_latency_ms', {
      help: 'Mean round-trip time over all paths',
    });
    this.#paths = metrics.gauge('paths_watched', { help: 'Watched paths' });
  }

  count(effect: HealthEffect): void {
    switch (effect.type) {
      case 'sendProbe':
        this.#unwatched.delete(effect.peer);
        return this.#peer(effect.peer)?.checks.add();
      case 'answered':
        return this.#peer(effect.peer)?.latency.observe(effect.roundTripMs);
      case 'lost':
        this.#peer(effect.peer)?.failedChecks.add();
        return this.#failures[effect.cause].add();
      case 'ignored':
        return this.#ignored.add();
      case 'refused':
        return this.#refused.add();
      case 'notify': {
        const { type, peer } = effect.event;
        if (type === 'Relayed' || type === 'Direct') this.#peer(peer)?.optimizations.add();
        return this.#changes[type].add();
      }
    }
  }

  setPath(peer: string, path: PathQuality | undefined): void {
    const series = path && this.#peer(peer);
    if (series === undefined || path === undefined) return;
    if (path.score !== null) series.score.set(path.score);
    const of = (help: string): MetricOptions => ({ help, labels: { peer } });
    if (path.packetLoss !== null) {
      series.loss ??= this.#metrics.gauge(
        'packet_loss_rate',
        of('Share of datagrams lost in one direction, 0 to 1'),
      );
      series.loss.set(path.packetLoss);
    }
    if (path.bandwidthMbps !== null) {
      series.bandwidth ??= this.#metrics.gauge(
        'bandwidth_mbps',
        of('Throughput acknowledged by the peer in the last 10 s, in Mbit/s'),
      );
      series.bandwidth.set(path.bandwidthMbps);
    }
  }

  /** An unwatched path has no quality to report. */
  forget(peer: string): void {
    const series = this.#peers.get(peer);
    if (series === undefined) return;
    for (const gauge of [series.score, series.loss, series.bandwidth]) gauge?.set(0);
    if (this.#metrics.remove === undefined) return;
    if (this.#unwatched.add(peer).size > unwatchedMax) this.#removeOldest();
  }

  #removeOldest(): void {
    const [peer] = this.#unwatched;
    if (peer === undefined) return;
    this.#unwatched.delete(peer);
    this.#peers.delete(peer);
    for (const name of peerMetrics) this.#metrics.remove?.(name, { peer });
  }

  setTotals(paths: number, averageMs: number | null): void {
    this.#paths.set(paths);
    this.#average.set(averageMs ?? 0);
  }

  #peer(peer: string): PeerSeries | undefined {
    let series = this.#peers.get(peer);
    if (series === undefined && this.#peers.size >= this.#peersMax) this.#removeOldest();
    if (series === undefined && this.#peers.size < this.#peersMax) {
      const of = (help: string): MetricOptions => ({ help, labels: { peer } });
      const metrics = this.#metrics;
      series = {
        checks: metrics.counter('health_checks', of('Probes sent')),
        failedChecks: metrics.counter('failed_health_checks', of('Failed probes')),
        optimizations: metrics.counter(
          'route_optimizations',
          of('Switches to or from a relay; only recommendations unless relays are on'),
        ),
        latency: metrics.histogram('peer_latency_ms', of('Round-trip time of probes')),
        score: metrics.gauge('peer_quality_score', of('Quality of the path, 0 to 1')),
        loss: null,
        bandwidth: null,
      };
      this.#peers.set(peer, series);
    }
    return series;
  }
}
