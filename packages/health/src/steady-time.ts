/**
 * Measures how long answers take, without the time in which this process stalled: in a long callback, in garbage collection, or while it
 * was suspended. So the figures describe the path and the peer, and not the event loop of this process.
 *
 * A late timer shows a stall. The timer runs only while something is being measured.
 */
import type { Clock, TimerHandle } from '@cluster/core';

const tickMs = 50;
/** Timers are up to so late without a stall. */
const lateMsMax = 20;

export class SteadyTime {
  readonly #clock: Clock;
  #timer: TimerHandle | null = null;
  /** Measurements under way. */
  #open = 0;
  #tickedMs = 0;
  #stalledMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** All stalls so far. */
  get stalledMs(): number {
    return this.#stalledMs;
  }

  /** Begins a measurement. @returns what {@link end} is given. */
  begin(nowMs = this.#clock.nowMs()): number {
    this.#open++;
    if (this.#timer === null) {
      this.#tickedMs = nowMs;
      this.#tick();
    } else this.#countStall(nowMs);
    return nowMs - this.#stalledMs;
  }

  /** Ends a measurement; call it once. @returns the time since it began, without stalls. */
  end(begun: number, nowMs = this.#clock.nowMs()): number {
    this.#countStall(nowMs);
    this.#open--;
    return Math.max(0, nowMs - this.#stalledMs - begun);
  }

  /** For measurements that are seconds apart: the timer would wake the process for nothing. */
  stopIfUnused(): void {
    if (this.#open === 0) this.stop();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #tick(): void {
    this.#timer = this.#clock.setTimer(tickMs, () => {
      this.#countStall(this.#clock.nowMs());
      this.#timer = null;
      // The timer is not cancelled with the last measurement: short calls that follow each other would create one each.
      if (this.#open > 0) this.#tick();
    });
  }

  #countStall(nowMs: number): void {
    const lateMs = nowMs - this.#tickedMs - tickMs;
    if (lateMs > lateMsMax) this.#stalledMs += lateMs;
    if (lateMs >= 0) this.#tickedMs = nowMs;
  }
}
