/**
 * Throttles the apply loop of a follower, so that it applies fewer and larger batches. A database commits once per
 * batch, which costs far more than one write, and usually no caller waits for the result at a follower.
 *
 * The core starts a batch when the previous one is reported as applied, so that report is delayed until `everyMs` after
 * the previous report. The first write after an idle period is never delayed, nor is any while this replica has callers.
 */
import type { Clock, TimerHandle } from '@cluster/core';

/** A caller that has waited for this replica will probably do so again within this time. */
const awaitedMs = 1000;

export class ApplyThrottle {
  readonly #clock: Clock;
  readonly #everyMs: number;
  #dueMs = -Infinity;
  #awaitedUntilMs = -Infinity;
  #held: { readonly goOn: () => void; readonly timer: TimerHandle } | null = null;

  constructor(clock: Clock, everyMs: number) {
    this.#clock = clock;
    this.#everyMs = everyMs;
  }

  /** A follower has applied a batch. Calls `goOn` now, or when the next one is due. */
  applied(goOn: () => void): void {
    const nowMs = this.#clock.nowMs();
    const waitMs = nowMs < this.#awaitedUntilMs ? 0 : Math.max(0, this.#dueMs - nowMs);
    this.#dueMs = nowMs + waitMs + this.#everyMs;
    if (waitMs === 0) goOn();
    else this.#held = { goOn, timer: this.#clock.setTimer(waitMs, () => this.release()) };
  }

  /** A caller is waiting for this replica. */
  awaited(): void {
    this.#awaitedUntilMs = this.#clock.nowMs() + awaitedMs;
    this.release();
  }

  /** Lets the core continue now. */
  release(): void {
    const held = this.#held;
    this.#held = null;
    held?.timer.cancel();
    held?.goOn();
  }
}
