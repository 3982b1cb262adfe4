/** Detects event loop stalls, so that `healthCheck()` can name them as the cause of lost locks and elections, and timeouts can allow for them. */
import type { Clock, TimerHandle } from '@cluster/core';
import { smallClusterNodesMax } from './cluster-size.ts';

const tickMs = 250;
/** Shorter stalls cost at most an election, even with the default timeouts. */
const harmlessMs = 1500;
/** How long a stall is reported. */
const reportedMs = 30_000;
/** A timer that is at most this late shows no stall. */
const lateMsMax = 25;
/** A stall may have begun a whole tick before the timer was due. So the timer runs faster after a slow operation. */
const precise = { tickMs: 25, forMs: 30_000 };
/** A durable write, or a call to a worker thread, needs at most this many event loop iterations. */
const iterationsMax = 4;
const stallsMax = 256;
/** An overloaded host stalls again and again, so a stall is forgotten slowly. The maximum limits the delay of a failover. */
const overload = { halfLifeMs: 15_000, msMin: 50, msMax: 400 };

export class EventLoopWatch {
  readonly #clock: Clock;
  readonly #toleranceMs: number;
  #timer: TimerHandle | null = null;
  #dueMs = Infinity;
  #last: { readonly delayMs: number; readonly atMs: number } | null = null;
  #peak = { delayMs: 0, atMs: 0 };
  #tickedMs = 0;
  #preciseUntilMs = -Infinity;
  /** The latest periods in which the event loop may not have run. */
  readonly #stalls: { readonly fromMs: number; readonly toMs: number }[] = [];
  /** The longest delay since the last call of `onTick`. */
  #sample = { delayMs: 0, sinceMs: -Infinity };
  #onTick: (delayMs: number, nowMs: number) => void = () => undefined;

  constructor(clock: Clock, toleranceMs = 0) {
    this.#clock = clock;
    this.#toleranceMs = toleranceMs;
  }

  /** @param onTick is called four times a second, with the delay of the timer. */
  start(onTick = this.#onTick): void {
    this.#onTick = onTick;
    this.#tick();
  }

  /**
   * An upper bound of the time that stalls have added to a slow operation. Only the longest few count: during the others, the operation
   * was not waiting for the event loop. A call raises the precision of the following ones.
   */
  stalledMs(sinceMs: number, nowMs: number): number {
    this.#preciseUntilMs = nowMs + precise.forMs;
    const current = nowMs - this.#dueMs > lateMsMax ? [{ fromMs: this.#tickedMs, toMs: nowMs }] : [];
    return [...this.#stalls, ...current]
      .filter(({ toMs }) => toMs > sinceMs)
      .map(({ fromMs, toMs }) => toMs - Math.max(fromMs, sinceMs))
      .toSorted((a, b) => b - a)
      .slice(0, iterationsMax)
      .reduce((sum, ms) => sum + ms, 0);
  }

  /**
   * How late any response may be, judged by the recent stalls of this process. It is 0 in a small cluster. A large one can overload its
   * hosts by itself, with joins and handshakes, and each false timeout would add to that.
   */
  overloadMs(nodes: number): number {
    if (nodes <= smallClusterNodesMax) return 0;
    const ms = this.#peakMs(this.#measure());
    return ms < overload.msMin ? 0 : ms;
  }

  /** Describes the latest stall beyond the tolerance. Null if there was none recently. */
  problem(): string | null {
    const nowMs = this.#measure();
    if (this.#last === null || nowMs - this.#last.atMs > reportedMs) return null;
    const { delayMs, atMs } = this.#last;
    return `event loop delay of ${Math.round(delayMs)} ms, ${Math.round((nowMs - atMs) / 1000)} s ago, exceeds stallToleranceMs (${this.#toleranceMs}): this node may lose its locks, sessions and leadership`;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#dueMs = Infinity;
  }

  #tick(): void {
    const nowMs = this.#measure();
    const delayMs = Math.max(0, nowMs - this.#dueMs);
    if (delayMs > lateMsMax && this.#stalls.push({ fromMs: this.#tickedMs, toMs: nowMs }) > stallsMax)
      this.#stalls.shift();
    const isPrecise = nowMs < this.#preciseUntilMs;
    const intervalMs = isPrecise ? precise.tickMs : tickMs;
    this.#tickedMs = nowMs;
    this.#dueMs = nowMs + intervalMs;
    this.#timer = this.#clock.setTimer(intervalMs, () => this.#tick());
    const sample = this.#sample;
    sample.delayMs = Math.max(sample.delayMs, delayMs);
    if (isPrecise && nowMs - sample.sinceMs < tickMs) return;
    this.#sample = { delayMs: 0, sinceMs: nowMs };
    this.#onTick(sample.delayMs, nowMs);
  }

  #measure(): number {
    const atMs = this.#clock.nowMs();
    const delayMs = atMs - this.#dueMs;
    if (delayMs > Math.max(harmlessMs, this.#toleranceMs)) this.#last = { delayMs, atMs };
    if (delayMs > this.#peakMs(atMs)) this.#peak = { delayMs: Math.min(overload.msMax, delayMs), atMs };
    return atMs;
  }

  #peakMs(nowMs: number): number {
    return this.#peak.delayMs * 0.5 ** ((nowMs - this.#peak.atMs) / overload.halfLifeMs);
  }
}
