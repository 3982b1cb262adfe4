/** Detects event loop stalls, so that `healthCheck()` can name them as the cause of lost locks and elections. */
import type { Clock, TimerHandle } from '@cluster/core';

const tickMs = 250;
/** Shorter stalls cost at most an election, even with the default timeouts. */
const harmlessMs = 1500;
/** How long a stall is reported. */
const reportedMs = 30_000;

export class EventLoopWatch {
  readonly #clock: Clock;
  readonly #toleranceMs: number;
  #timer: TimerHandle | null = null;
  #dueMs = Infinity;
  #last: { readonly delayMs: number; readonly atMs: number } | null = null;

  constructor(clock: Clock, toleranceMs = 0) {
    this.#clock = clock;
    this.#toleranceMs = toleranceMs;
    this.#tick();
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
    this.#dueMs = this.#measure() + tickMs;
    this.#timer = this.#clock.setTimer(tickMs, () => this.#tick());
  }

  #measure(): number {
    const atMs = this.#clock.nowMs();
    const delayMs = atMs - this.#dueMs;
    if (delayMs > Math.max(harmlessMs, this.#toleranceMs)) this.#last = { delayMs, atMs };
    return atMs;
  }
}
