/**
 * Tells where a node's time goes: to the disk, to `apply`, to a queue, or to a stalled event loop. It only advises, and nothing acts on it.
 *
 * All four resources are classified alike. A second is slow if its longest operation exceeded the limit, and a resource is slow once half
 * of its latest seconds with an operation were. So one long migration or GC pause is not reported, and a node with few writes is.
 *
 * The limits are fixed: a baseline would learn that a disk is normal if it was slow from the start. The watch has no timer.
 */
import type { Clock, Logger, Tracer } from '@cluster/core';

/** A resource for which the requests of a node have recently had to wait. */
export interface SlowResource {
  readonly resource: 'disk' | 'apply' | 'queue' | 'eventLoop';
  /** The median of the recent operations that exceeded the limit. */
  readonly latencyMs: number;
  /** The time from the first of the slow operations to the latest. */
  readonly durationMs: number;
  /** The resource and the latency in words. */
  readonly detail: string;
}

type Resource = SlowResource['resource'];

const resources: Readonly<Record<Resource, { limitMs: number; name: string; phrase: string }>> = {
  disk: { limitMs: 250, name: 'slow disk', phrase: 'an fsync of the Raft log takes' },
  apply: { limitMs: 250, name: 'slow apply', phrase: 'a batch of Raft log entries takes' },
  queue: { limitMs: 1000, name: 'overloaded', phrase: 'queries wait in the queue for' },
  eventLoop: { limitMs: 250, name: 'slow event loop', phrase: 'timers are delayed by' },
};

/** A resource is slow from `slowMin` of its latest `secondsMax` seconds, until `slowMin` in a row were not slow. */
const secondsMax = 10;
const slowMin = 5;
/** A resource without a slow operation for this long is not slow, even if it had no operation at all. */
const forgottenMs = 30_000;
const tracedEveryMs = 10_000;
/** A resource that hovers around its limit is not logged more often. */
const warnedEveryMs = 600_000;

/** The longest slow operation that ended, or was still running, in one second. `ms` is 0 if there was none. */
interface Second {
  readonly second: number;
  ms: number;
}

interface History {
  /** The oldest first. */
  seconds: Second[];
  lastSlowMs: number;
  warnedMs: number;
  /** Null while the resource is not slow. */
  episode: { readonly sinceMs: number; readonly isLogged: boolean; tracedMs: number } | null;
}

export interface LatencyWatchOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly tracer: Tracer | undefined;
  /** Stalls up to this length are expected. */
  readonly stallToleranceMs?: number | undefined;
  /** An upper bound of the total time for which the event loop has stalled. */
  readonly stalledMs: (nowMs: number) => number;
  /** How long the oldest queued query has waited. */
  readonly queuedMs: () => number;
  /** Whether writes wait for disk space, which has its own report. */
  readonly isPaused: () => boolean;
}

/** Times operations that complete in order, each from its start or from the completion before it. So a backlog adds nothing. */
export class Stopwatch {
  readonly #options: LatencyWatchOptions;
  readonly #observe: (ms: number, nowMs: number, allowanceMs?: () => number) => void;
  #pending = 0;
  #sinceMs = 0;
  #stalledMs = 0;
  #blockedMs = 0;

  constructor(
    options: LatencyWatchOptions,
    observe: (ms: number, nowMs: number, allowanceMs?: () => number) => void,
  ) {
    this.#options = options;
    this.#observe = observe;
  }

  begin(): void {
    if (this.#pending++ === 0) this.restart();
  }

  /** Reports that the operation has run on this thread until now. That stall is its own. */
  blocked(): void {
    this.#blockedMs = this.#options.clock.nowMs() - this.#sinceMs;
  }

  /** @param allowanceMs raises the limit for a large operation. It is called only for one that exceeds the limit. */
  end(allowanceMs?: () => number): void {
    const nowMs = this.#options.clock.nowMs();
    const ms = this.#elapsedMs(nowMs);
    if (--this.#pending > 0) this.restart(nowMs);
    this.#observe(ms, nowMs, allowanceMs);
  }

  /** Observes an operation that has run for over a second, since one that hangs never ends. */
  poll(nowMs: number): void {
    const ms = this.#pending === 0 ? 0 : this.#elapsedMs(nowMs);
    if (ms > 1000) this.#observe(ms, nowMs);
  }

  restart(nowMs = this.#options.clock.nowMs()): void {
    this.#sinceMs = nowMs;
    this.#stalledMs = this.#options.stalledMs(nowMs);
    this.#blockedMs = 0;
  }

  /** A stalled event loop delays every completion, and that is not the fault of the disk. */
  #elapsedMs(nowMs: number): number {
    const stalledMs = this.#options.stalledMs(nowMs) - this.#stalledMs;
    return Math.max(this.#blockedMs, nowMs - this.#sinceMs - stalledMs);
  }
}

export class LatencyWatch {
  readonly #options: LatencyWatchOptions;
  readonly #histories = new Map<Resource, History>();
  readonly #stopwatches = new Map<string, Stopwatch>();
  #polledSecond = -1;

  constructor(options: LatencyWatchOptions) {
    this.#options = options;
  }

  /** @param name of the directory or Raft group. A stopwatch replaces an earlier one of the same name. */
  stopwatch(resource: 'disk' | 'apply', name: string): Stopwatch {
    const stopwatch = new Stopwatch(this.#options, (ms, nowMs, allowanceMs) => {
      if (!this.#options.isPaused()) this.observe(resource, ms, nowMs, allowanceMs);
    });
    this.#stopwatches.set(`${resource} ${name}`, stopwatch);
    return stopwatch;
  }

  /** Discards the time so far of the operations in flight. Call it when a pause ends. */
  restartStopwatches(): void {
    for (const stopwatch of this.#stopwatches.values()) stopwatch.restart();
  }

  observe(resource: Resource, ms: number, nowMs: number, allowanceMs?: () => number): void {
    const history = this.#historyOf(resource);
    const second = Math.floor(nowMs / 1000);
    let latest = history.seconds.at(-1);
    if (latest?.second !== second) {
      this.#classify(resource, history, nowMs);
      if (history.seconds.push((latest = { second, ms: 0 })) > secondsMax) history.seconds.shift();
    }
    const limitMs = this.#limitMs(resource);
    if (ms > limitMs && ms > limitMs + (allowanceMs?.() ?? 0)) {
      latest.ms = Math.max(latest.ms, ms);
      history.lastSlowMs = nowMs;
      this.#classify(resource, history, nowMs);
    }
    if (second !== this.#polledSecond) this.#poll(nowMs);
  }

  /** The resources that are slow now. */
  slow(): readonly SlowResource[] {
    this.#poll(this.#options.clock.nowMs());
    return [...this.#histories].flatMap(([resource, history]) =>
      history.episode === null ? [] : reportOf(resource, history, history.episode.sinceMs),
    );
  }

  /** Samples what has no completion to report it. Any observation causes this once a second. */
  #poll(nowMs: number): void {
    this.#polledSecond = Math.floor(nowMs / 1000);
    for (const stopwatch of this.#stopwatches.values()) stopwatch.poll(nowMs);
    this.observe('queue', this.#options.queuedMs(), nowMs);
    for (const [resource, history] of this.#histories) this.#classify(resource, history, nowMs, false);
  }

  /** @param mayRecover false: the latest second is not over yet. */
  #classify(resource: Resource, history: History, nowMs: number, mayRecover = true): void {
    const { seconds, episode, lastSlowMs } = history;
    const isForgotten = nowMs - lastSlowMs > forgottenMs;
    if (episode === null) {
      if (isForgotten) return;
      const slow = seconds.filter(({ ms, second }) => ms > 0 && nowMs - 1000 * second <= 2 * forgottenMs);
      const [first] = slow;
      if (first !== undefined && slow.length >= slowMin)
        this.#begin(resource, history, 1000 * first.second - Math.min(first.ms, 1000), nowMs);
    } else if (isForgotten || (mayRecover && seconds.slice(-slowMin).every(({ ms }) => ms === 0))) {
      this.#trace(reportOf(resource, history, episode.sinceMs), history, nowMs, true);
      if (episode.isLogged) this.#options.logger.log('info', 'latency is back to normal', { resource });
      history.episode = null;
      history.seconds = [];
    } else if (nowMs - episode.tracedMs >= tracedEveryMs) {
      episode.tracedMs = nowMs;
      this.#trace(reportOf(resource, history, episode.sinceMs), history, nowMs, false);
    }
  }

  #begin(resource: Resource, history: History, sinceMs: number, nowMs: number): void {
    const isLogged = nowMs - history.warnedMs >= warnedEveryMs;
    history.episode = { sinceMs, isLogged, tracedMs: nowMs };
    const report = reportOf(resource, history, sinceMs);
    this.#trace(report, history, nowMs, false);
    if (!isLogged) return;
    history.warnedMs = nowMs;
    const { detail, latencyMs } = report;
    const limitMs = this.#limitMs(resource);
    this.#options.logger.log('warn', detail, { event: 'Slow', resource, latencyMs, limitMs });
  }

  /** Each sample has the whole period, because the trace may drop the earlier ones. */
  #trace(report: SlowResource, { lastSlowMs }: History, nowMs: number, isOver: boolean): void {
    const input = { type: 'SLOW', ...report, agoMs: Math.round(nowMs - lastSlowMs), isOver };
    this.#options.tracer?.happened(input, { t: nowMs, cause: null, node: this.#options.nodeId });
  }

  #limitMs(resource: Resource): number {
    const toleranceMs = resource === 'eventLoop' ? (this.#options.stallToleranceMs ?? 0) : 0;
    return Math.max(resources[resource].limitMs, toleranceMs);
  }

  #historyOf(resource: Resource): History {
    let history = this.#histories.get(resource);
    if (history === undefined) {
      history = { seconds: [], lastSlowMs: -Infinity, warnedMs: -Infinity, episode: null };
      this.#histories.set(resource, history);
    }
    return history;
  }
}

function reportOf(resource: Resource, { seconds, lastSlowMs }: History, sinceMs: number): SlowResource {
  const slow = seconds.flatMap(({ ms }) => (ms > 0 ? ms : [])).toSorted((a, b) => a - b);
  const latencyMs = Math.round(slow[slow.length >> 1] ?? 0);
  const { name, phrase } = resources[resource];
  const figure = latencyMs < 1000 ? `${latencyMs} ms` : `${(latencyMs / 1000).toFixed(1)} s`;
  const durationMs = Math.round(lastSlowMs - sinceMs);
  return { resource, latencyMs, durationMs, detail: `${name}: ${phrase} ${figure}` };
}
