/** The default scrub rate, which the databases of a node share. Their steps run in the order in which they become due. */
import type { Clock } from '@cluster/core';

export class ScrubBudget {
  readonly #clock: Clock;
  #freeAtMs = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Reserves the time that one step takes at the rate. @returns how long the step must wait. */
  reserve(stepMs: number): number {
    const nowMs = this.#clock.nowMs();
    const startMs = Math.max(nowMs, this.#freeAtMs);
    this.#freeAtMs = startMs + stepMs;
    return startMs - nowMs;
  }
}
