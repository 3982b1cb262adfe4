/**
 * Measures elapsed time without the time in which this process was stalled by a long callback, garbage collection, CPU starvation or
 * suspension. Latencies and timeouts then reflect the peer and the network, not the local event loop.
 *
 * A late timer reveals a stall. The timer runs only during a measurement.
 */
import type { Clock, TimerHandle } from './ports.ts';

const tickMs = 50;
/** A timer that is at most this late does not count as a stall. */
const lateMsMax = 20;

/** Measures durations without event loop stalls. */
export class StallMeter {
  readonly #clock: Clock;
  #timer: TimerHandle | null = null;
  /** The number of measurements in progress. */
  #open = 0;
  #tickedMs = 0;
  #stalledMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The total stall time so far. */
  get stalledMs(): number {
    return this.#stalledMs;
  }

  /** Starts a measurement. @returns the value to pass to {@link end}. */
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

  /**
   * Returns a clock that stands still during stalls, until `stop()` is called.
   * @param stalledMsMax limits the omitted time, so that every deadline on this clock eventually expires.
   */
  startClock(stalledMsMax: number): Clock {
    this.begin();
    return {
      nowMs: () => {
        const nowMs = this.#clock.nowMs();
        // The timer has not yet seen a stall that is still in progress.
        const currentMs = this.#timer === null ? 0 : this.#currentStallMs(nowMs);
        return nowMs - Math.min(this.#stalledMs + currentMs, stalledMsMax);
      },
      setTimer: (delayMs, fire) => this.#clock.setTimer(delayMs, fire),
    };
  }

  /** Stops the timer if nothing is being measured. Use it when measurements are seconds apart. */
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
      // The timer outlives the last measurement, so that consecutive short calls do not create one each.
      if (this.#open > 0) this.#tick();
    });
  }

  #currentStallMs(nowMs: number): number {
    const lateMs = nowMs - this.#tickedMs - tickMs;
    return lateMs > lateMsMax ? lateMs : 0;
  }

  #countStall(nowMs: number): void {
    this.#stalledMs += this.#currentStallMs(nowMs);
    if (nowMs - this.#tickedMs >= tickMs) this.#tickedMs = nowMs;
  }
}
