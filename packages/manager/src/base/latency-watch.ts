/**
 * Tells where a node's time goes: to the disk, to `apply`, to a queue, to a write lock, or to a stalled event loop. It only advises, and nothing acts on it.
 *
 * All resources are classified alike. A second is slow if an operation that exceeded the limit ran in it, and a resource is slow once half
 * of its latest seconds with an operation were. So one GC pause is not reported, and a node with few writes is. Each database has its own
 * `apply` and write lock, so that busy shards do not hide a slow one.
 *
 * The limits are fixed: a baseline would learn that a disk is normal if it was slow from the start. The watch has no timer.
 */
import type { Clock, Logger, Tracer } from '@cluster/core';
import { formatDuration } from '@cluster/core/support';

/** A resource for which the requests of a node have recently had to wait. */
export interface SlowResource {
  readonly resource: 'disk' | 'apply' | 'queue' | 'eventLoop' | 'lock';
  /** The name of the shard, for `apply` and `lock`. Absent for the main database. */
  readonly database?: string | undefined;
  /** The median of the recent operations that exceeded the limit. */
  readonly latencyMs: number;
  /** The time from the first of the slow operations to the latest. */
  readonly durationMs: number;
  /** The resource and the latency in words, with the shard and the holder of a write lock. */
  readonly detail: string;
}

type Resource = SlowResource['resource'];

const resources: Readonly<Record<Resource, { limitMs: number; name: string; phrase: string }>> = {
  disk: { limitMs: 250, name: 'slow disk', phrase: 'an fsync of the Raft log takes' },
  apply: { limitMs: 250, name: 'slow apply', phrase: 'a batch of Raft log entries takes' },
  queue: { limitMs: 1000, name: 'overloaded', phrase: 'queries wait in the queue for' },
  eventLoop: { limitMs: 250, name: 'slow event loop', phrase: 'timers are delayed by' },
  lock: { limitMs: 500, name: 'write lock', phrase: 'requests wait for' },
};
const operationLimitMs = Math.min(resources.disk.limitMs, resources.apply.limitMs);

/** A resource is slow from `slowMin` of its latest `secondsMax` seconds, until `slowMin` in a row were not slow. */
const secondsMax = 10;
const slowMin = 5;
/** A resource without a slow operation for this long is not slow, even if it had no operation at all. */
const forgottenMs = 30_000;
const tracedEveryMs = 10_000;
/** Hundreds of slow shards would push everything else out of the trace. */
const tracedPerResourceMax = 3;
/** A resource that hovers around its limit is not logged more often. */
const warnedEveryMs = 600_000;

/** The longest slow operation that ran in one second. `ms` is 0 if there was none. */
interface Second {
  readonly second: number;
  readonly ms: number;
}

interface History {
  readonly resource: Resource;
  readonly database: string | undefined;
  /** The holder of a write lock at the latest slow sample. */
  holder?: string;
  /** The oldest first. */
  seconds: Second[];
  lastSlowMs: number;
  /** Null while the resource is not slow. */
  episode: {
    readonly sinceMs: number;
    readonly isLogged: boolean;
    readonly isTraced: boolean;
    tracedMs: number;
  } | null;
}

/** The longest current wait for a write lock, and its holder in words. */
export interface LockWait {
  readonly ms: number;
  readonly holder: string;
}

/** What the requests to one replicated database wait for. */
export interface DatabaseWaits {
  /** Undefined for the main database. */
  readonly name: string | undefined;
  /** Null if nothing waits for a holder. */
  lockWait(): LockWait | null;
  /** The time since `apply` last waited for a transaction; Infinity if it never has. */
  applyBlockedMsAgo(): number;
}

export interface LatencyWatchOptions {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly tracer: Tracer | undefined;
  /** Stalls up to this length are expected. */
  readonly stallToleranceMs?: number | undefined;
  /** An upper bound of the time that event loop stalls have added to an operation. */
  readonly stalledMs: (sinceMs: number, nowMs: number) => number;
  /** By Raft group. */
  readonly databases?: ReadonlyMap<number, DatabaseWaits>;
  /** How long the oldest queued query has waited. */
  readonly queuedMs: () => number;
  /** Whether writes wait for disk space, which has its own report. */
  readonly isPaused: () => boolean;
}

/** Times operations that complete in order, each from its start or from the completion before it. So a backlog adds nothing. */
export class Stopwatch {
  readonly #options: LatencyWatchOptions;
  readonly #observe: (ms: number, nowMs: number, allowanceMs?: () => number) => void;
  readonly #database: DatabaseWaits | undefined;
  #pending = 0;
  #sinceMs = 0;
  #blockedMs = 0;

  constructor(
    options: LatencyWatchOptions,
    observe: (ms: number, nowMs: number, allowanceMs?: () => number) => void,
    database?: DatabaseWaits,
  ) {
    this.#database = database;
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
    this.#blockedMs = 0;
  }

  /** Without the waits for the event loop and for a transaction, which have their own reports. */
  #elapsedMs(nowMs: number): number {
    const totalMs = nowMs - this.#sinceMs;
    if (totalMs <= operationLimitMs) return totalMs;
    const ms = Math.min(totalMs, this.#database?.applyBlockedMsAgo() ?? Infinity);
    return Math.max(this.#blockedMs, ms - this.#options.stalledMs(nowMs - ms, nowMs));
  }
}

export class LatencyWatch {
  readonly #options: LatencyWatchOptions;
  readonly #histories = new Map<string, History>();
  readonly #warnedMs = new Map<Resource, number>();
  readonly #stopwatches = new Map<string, Stopwatch>();
  #polledSecond = -1;

  constructor(options: LatencyWatchOptions) {
    this.#options = options;
  }

  /** @param name of the directory, or the number of the Raft group. A stopwatch replaces an earlier one of the same name. */
  stopwatch(resource: 'disk' | 'apply', name: string | number): Stopwatch {
    const database = typeof name === 'number' ? this.#options.databases?.get(name) : undefined;
    const history = this.#historyOf(resource, database?.name);
    const observe = (ms: number, nowMs: number, allowanceMs?: () => number): void => {
      if (!this.#options.isPaused()) this.#observe(history, ms, nowMs, allowanceMs);
    };
    const stopwatch = new Stopwatch(this.#options, observe, database);
    this.#stopwatches.set(`${resource} ${name}`, stopwatch);
    return stopwatch;
  }

  /** Discards the time so far of the operations in flight. Call it when a pause ends. */
  restartStopwatches(): void {
    for (const stopwatch of this.#stopwatches.values()) stopwatch.restart();
  }

  observe(resource: Resource, ms: number, nowMs: number): void {
    this.#observe(this.#historyOf(resource), ms, nowMs);
  }

  /** The resources that are slow now. */
  slow(): readonly SlowResource[] {
    this.#poll(this.#options.clock.nowMs());
    return [...this.#histories.values()].flatMap((history) =>
      history.episode === null ? [] : reportOf(history, history.episode.sinceMs),
    );
  }

  #observe(history: History, ms: number, nowMs: number, allowanceMs?: () => number): void {
    const second = Math.floor(nowMs / 1000);
    if (history.seconds.at(-1)?.second !== second) {
      this.#classify(history, nowMs);
      if (history.seconds.push({ second, ms: 0 }) > secondsMax) history.seconds.shift();
    }
    const limitMs = this.#limitMs(history.resource);
    if (ms > limitMs && ms > limitMs + (allowanceMs?.() ?? 0)) {
      history.seconds = withSlowOperation(history, second, ms);
      history.lastSlowMs = nowMs;
      this.#classify(history, nowMs);
    }
    if (second !== this.#polledSecond) this.#poll(nowMs);
  }

  /** Samples what has no completion to report it. Any observation causes this once a second. */
  #poll(nowMs: number): void {
    this.#polledSecond = Math.floor(nowMs / 1000);
    for (const stopwatch of this.#stopwatches.values()) stopwatch.poll(nowMs);
    this.observe('queue', this.#options.queuedMs(), nowMs);
    for (const database of this.#options.databases?.values() ?? []) {
      const history = this.#historyOf('lock', database.name);
      const wait = this.#options.isPaused() ? null : database.lockWait();
      const isSlow = wait !== null && wait.ms > resources.lock.limitMs;
      if (isSlow) history.holder = wait.holder;
      this.#observe(history, isSlow ? wait.ms - this.#options.stalledMs(nowMs - wait.ms, nowMs) : 0, nowMs);
    }
    for (const history of this.#histories.values()) this.#classify(history, nowMs, false);
  }

  /** @param mayRecover false: the latest second is not over yet. */
  #classify(history: History, nowMs: number, mayRecover = true): void {
    const { resource, seconds, episode, lastSlowMs } = history;
    const isForgotten = nowMs - lastSlowMs > forgottenMs;
    if (episode === null) {
      if (isForgotten) return;
      const slow = seconds.filter(({ ms, second }) => ms > 0 && nowMs - 1000 * second <= 2 * forgottenMs);
      const [first] = slow;
      if (first !== undefined && slow.length >= slowMin)
        this.#begin(history, 1000 * first.second - Math.min(first.ms, 1000), nowMs);
    } else if (isForgotten || (mayRecover && seconds.slice(-slowMin).every(({ ms }) => ms === 0))) {
      this.#trace(reportOf(history, episode.sinceMs), history, nowMs, true);
      if (episode.isLogged) this.#options.logger.log('info', 'latency is back to normal', { resource });
      history.episode = null;
      history.seconds = [];
    } else if (nowMs - episode.tracedMs >= tracedEveryMs) {
      episode.tracedMs = nowMs;
      this.#trace(reportOf(history, episode.sinceMs), history, nowMs, false);
    }
  }

  #begin(history: History, sinceMs: number, nowMs: number): void {
    const { resource } = history;
    const isLogged = nowMs - (this.#warnedMs.get(resource) ?? -Infinity) >= warnedEveryMs;
    const traced = [...this.#histories.values()].filter(
      (one) => one.resource === resource && one.episode?.isTraced,
    );
    history.episode = { sinceMs, isLogged, isTraced: traced.length < tracedPerResourceMax, tracedMs: nowMs };
    const report = reportOf(history, sinceMs);
    this.#trace(report, history, nowMs, false);
    if (!isLogged) return;
    this.#warnedMs.set(resource, nowMs);
    const { detail, latencyMs } = report;
    const limitMs = this.#limitMs(resource);
    this.#options.logger.log('warn', detail, { event: 'Slow', resource, latencyMs, limitMs });
  }

  /** Each sample has the whole period, because the trace may drop the earlier ones. */
  #trace(report: SlowResource, { episode, lastSlowMs }: History, nowMs: number, isOver: boolean): void {
    if (episode?.isTraced !== true) return;
    const input = { type: 'SLOW', ...report, agoMs: Math.round(nowMs - lastSlowMs), isOver };
    this.#options.tracer?.happened(input, { t: nowMs, cause: null, node: this.#options.nodeId });
  }

  #limitMs(resource: Resource): number {
    const toleranceMs = resource === 'eventLoop' ? (this.#options.stallToleranceMs ?? 0) : 0;
    return Math.max(resources[resource].limitMs, toleranceMs);
  }

  #historyOf(resource: Resource, database?: string): History {
    const key = `${resource} ${database ?? ''}`;
    let history = this.#histories.get(key);
    if (history === undefined) {
      history = { resource, database, seconds: [], lastSlowMs: -Infinity, episode: null };
      this.#histories.set(key, history);
    }
    return history;
  }
}

/** An operation counts for every second that it has lasted. A single stall never suffices, because it may be a suspension of the process. */
function withSlowOperation({ resource, seconds }: History, last: number, ms: number): Second[] {
  const length = Math.min(
    Math.max(1, Math.round(ms / 1000)),
    resource === 'eventLoop' ? slowMin - 1 : secondsMax,
  );
  const first = last - length + 1;
  const covered = Array.from({ length }, (_, at): Second => {
    const second = first + at;
    return { second, ms: Math.max(ms, seconds.find((one) => one.second === second)?.ms ?? 0) };
  });
  return [...seconds.filter(({ second }) => second < first), ...covered].slice(-secondsMax);
}

function reportOf(
  { resource, database, holder, seconds, lastSlowMs }: History,
  sinceMs: number,
): SlowResource {
  const slow = seconds.flatMap(({ ms }) => (ms > 0 ? ms : [])).toSorted((a, b) => a - b);
  const latencyMs = Math.round(slow[slow.length >> 1] ?? 0);
  const { name, phrase } = resources[resource];
  const durationMs = Math.round(lastSlowMs - sinceMs);
  const where =
    database === undefined ? '' : ` in ${database.startsWith('shard') ? '' : 'shard '}${database}`;
  const detail = `${name}: ${phrase} ${formatDuration(latencyMs, 's')}${where}${holder === undefined ? '' : `, last held by ${holder}`}`;
  return { resource, ...(database !== undefined && { database }), latencyMs, durationMs, detail };
}
