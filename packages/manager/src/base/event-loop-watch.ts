/** Detects event loop stalls, so that `healthCheck()` can name them as the cause of lost locks and elections, and timeouts can allow for them. */
import type { Clock, TimerHandle } from '@cluster/core';
import { smallClusterNodesMax } from './cluster-size.ts';

const tickMs = 250;
/** Shorter stalls cost at most an election, even with the default timeouts. */
const harmlessMs = 1500;
/** How long a stall is reported. */
const reportedMs = 30_000;
/** A timer that is at most this late shows no stall. */
const lateMsMax = 50;
/** An overloaded host stalls again and again, so a stall is forgotten slowly. The maximum limits the delay of a failover. */
const overload = { halfLifeMs: 15_000, msMin: 50, msMax: 400 };

export class EventLoopWatch {
  readonly #clock: Clock;
  readonly #toleranceMs: number;
  #timer: TimerHandle | null = null;
  #dueMs = Infinity;
  #last: { readonly delayMs: number; readonly atMs: number } | null = null;
  #peak = { delayMs: 0, atMs: 0 };
  #stalledMs = 0;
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

  /** An upper bound of the total stall time: a stall may have begun a whole tick before the timer was due. */
  stalledMs(nowMs: number): number {
    const delayMs = nowMs - this.#dueMs;
    return this.#stalledMs + (delayMs > lateMsMax ? delayMs + tickMs : 0);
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
    this.#stalledMs = this.stalledMs(nowMs);
    this.#dueMs = nowMs + tickMs;
    this.#timer = this.#clock.setTimer(tickMs, () => this.#tick());
    this.#onTick(delayMs, nowMs);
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
