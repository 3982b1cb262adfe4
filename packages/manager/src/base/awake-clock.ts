/**
 * A clock for time limits, which stops while this process gets no processor. When many nodes start on few cores, a step takes ten seconds
 * instead of one, and a limit by the clock of the machine would end it just before it succeeds.
 */
import type { Clock, TimerHandle } from '@cluster/core';

const tickMs = 100;

export class AwakeClock implements Clock {
  readonly #clock: Clock;
  readonly #lostMsMax: number;
  #lostMs = 0;
  #tick: TimerHandle;

  /** @param lostMsMax limit for the omitted time, so that every time limit ends at last. */
  constructor(clock: Clock, lostMsMax: number) {
    this.#clock = clock;
    this.#lostMsMax = lostMsMax;
    this.#tick = this.#arm();
  }

  nowMs(): number {
    return this.#clock.nowMs() - this.#lostMs;
  }

  setTimer(delayMs: number, fire: () => void): TimerHandle {
    return this.#clock.setTimer(delayMs, fire);
  }

  stop(): void {
    this.#tick.cancel();
  }

  #arm(): TimerHandle {
    const dueMs = this.#clock.nowMs() + tickMs;
    return this.#clock.setTimer(tickMs, () => {
      const lateMs = this.#clock.nowMs() - dueMs;
      // A timer is always a little late.
      if (lateMs >= tickMs) this.#lostMs = Math.min(this.#lostMsMax, this.#lostMs + lateMs);
      this.#tick = this.#arm();
    });
  }
}
