/**
 * Limits how often work runs that follows a change and looks at everything: at once after a few changes, and in intervals while there are
 * many. The interval grows with the number of things that the work looks at. When a hundred nodes start, each of them sees two hundred
 * changes within seconds, and looking at all nodes after each change would take a seventh of the start.
 */
import type { Clock, TimerHandle } from '@cluster/core';

const immediateMax = 8;
/** Things that work done at once may look at between two pauses, all together. */
const immediateThings = 50;
const pauseMinMs = 50;
const pauseMaxMs = 1000;
const pauseMsPerThing = 10;

export class BurstLimiter {
  readonly #clock: Clock;
  readonly #run: () => void;
  readonly #things: () => number;
  /** Number of changes since the pause began that were followed at once. */
  #taken = 0;
  #isPostponed = false;
  #pause: TimerHandle | null = null;

  /**
   * @param run does the postponed work.
   * @param things number of things that the work looks at.
   */
  constructor(clock: Clock, run: () => void, things: () => number) {
    this.#clock = clock;
    this.#run = run;
    this.#things = things;
  }

  /** @returns whether to do the work now. Otherwise it runs soon. */
  take(): boolean {
    if (this.#taken === 0) this.#beginPause();
    const allowed = Math.floor(immediateThings / Math.max(1, this.#things()));
    if (this.#taken < Math.min(immediateMax, Math.max(1, allowed))) {
      this.#taken++;
      return true;
    }
    this.#isPostponed = true;
    return false;
  }

  /** Drops the postponed work. */
  stop(): void {
    this.#pause?.cancel();
  }

  #beginPause(): void {
    const pauseMs = Math.min(pauseMaxMs, Math.max(pauseMinMs, pauseMsPerThing * this.#things()));
    this.#pause = this.#clock.setTimer(pauseMs, () => this.#paused());
  }

  #paused(): void {
    if (!this.#isPostponed) {
      this.#taken = 0;
      return;
    }
    // More changes may come, so no work runs at once until a pause has passed without a change.
    this.#isPostponed = false;
    this.#beginPause();
    this.#run();
  }
}
