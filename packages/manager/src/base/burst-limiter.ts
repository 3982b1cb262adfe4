/**
 * Throttles a full scan that follows each change: it runs immediately after a few changes, and at intervals during a
 * burst. The interval grows with the size of the scan. When a hundred nodes start, each sees two hundred changes within
 * seconds, and scanning all nodes after each one would take a seventh of the startup time.
 */
import type { Clock, TimerHandle } from '@cluster/core';

const immediateMax = 8;
/** Total number of items that immediate scans may visit between two pauses. */
const immediateItems = 50;
const pauseMinMs = 50;
const pauseMaxMs = 1000;
const pauseMsPerItem = 10;

export class BurstLimiter {
  readonly #clock: Clock;
  readonly #run: () => void;
  readonly #itemCount: () => number;
  /** Number of changes since the last pause that were followed by an immediate scan. */
  #taken = 0;
  #isPostponed = false;
  #isStopped = false;
  #pause: TimerHandle | null = null;

  /**
   * @param run performs the deferred scan.
   * @param things number of items that a scan visits.
   */
  constructor(clock: Clock, run: () => void, things: () => number) {
    this.#clock = clock;
    this.#run = run;
    this.#itemCount = things;
  }

  /** @returns whether to do the work now. Otherwise it runs soon, unless the limiter is stopped. */
  take(): boolean {
    if (this.#isStopped) return false;
    if (this.#taken === 0) this.#beginPause();
    const allowed = Math.floor(immediateItems / Math.max(1, this.#itemCount()));
    if (this.#taken < Math.min(immediateMax, Math.max(1, allowed))) {
      this.#taken++;
      return true;
    }
    this.#isPostponed = true;
    return false;
  }

  /** Drops the postponed work, and all later work. */
  stop(): void {
    this.#isStopped = true;
    this.#pause?.cancel();
  }

  #beginPause(): void {
    const pauseMs = Math.min(pauseMaxMs, Math.max(pauseMinMs, pauseMsPerItem * this.#itemCount()));
    this.#pause = this.#clock.setTimer(pauseMs, () => this.#paused());
  }

  #paused(): void {
    if (!this.#isPostponed) {
      this.#taken = 0;
      return;
    }
    // More changes may follow, so no scan runs immediately until a whole interval has passed without one.
    this.#isPostponed = false;
    this.#beginPause();
    this.#run();
  }
}
