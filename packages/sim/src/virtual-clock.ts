import type { Clock } from '@cluster/core';
import { anyIncarnation, Schedule, type Scheduled } from './schedule.ts';

// With fewer cancelled timers than this, removing them would cost more than it frees.
const sweepFrom = 64;

/**
 * Virtual time for the tests of one core, without a world: timers fire when `advance` or `runUntil` passes them, in the order of their due
 * times.
 */
export class VirtualClock implements Clock {
  readonly #schedule = new Schedule();
  #nowMs = 0;
  #cancelled = 0;

  nowMs(): number {
    return this.#nowMs;
  }

  setTimer(delayMs: number, fire: () => void): { cancel(): void } {
    const timer = this.#schedule.add(this.#nowMs + delayMs, fire, null, anyIncarnation, null);
    return { cancel: () => this.#cancel(timer) };
  }

  /**
   * How many timers are in memory: those that will fire, and cancelled ones that were not removed yet (at most as many again).
   */
  get held(): number {
    return this.#schedule.size;
  }

  advance(ms: number): void {
    this.runUntil(this.#nowMs + ms);
  }

  runUntil(ms: number): void {
    while (this.#schedule.size > 0 && this.#schedule.nextAtMs <= ms) {
      const timer = this.#schedule.pop() as Scheduled;
      const { atMs, run } = timer;
      this.#nowMs = atMs;
      timer.run = null;
      if (run === null) this.#cancelled--;
      else run();
    }
    this.#nowMs = ms;
  }

  #cancel(timer: Scheduled): void {
    if (timer.run === null) return;
    timer.cancel();
    this.#cancelled++;
    if (this.#cancelled <= sweepFrom || this.#cancelled * 2 <= this.#schedule.size) return;
    this.#schedule.removeCancelled();
    this.#cancelled = 0;
  }
}
