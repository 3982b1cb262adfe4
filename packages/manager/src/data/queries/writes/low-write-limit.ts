/**
 * Limits the Low writes that a caller has in the Raft log while it also sends High or Critical writes. No priority overtakes an entry of
 * the log, so an urgent write waits for all of them.
 *
 * The limit follows the latency, like the window of TCP Vegas: it halves when a write takes twice as long as at the lowest limit, and
 * otherwise grows by one per round trip. So it stays wide on a slow network, where writes in flight do not delay each other.
 */
import type { Clock } from '@cluster/core';
import { notBegun } from '@cluster/core/support';
import type { Deadline } from '../../../base/deadline.ts';
import { Semaphore } from '../../../base/semaphore.ts';
import type { Priority } from '../../../base/types.ts';

const limitMin = 2;
const slowTimes = 2;
/** The weight of the newest write in the baseline latency. */
const baselineAlpha = 0.1;
/** How long after a caller's last urgent write its Low writes are limited. */
const holdMs = 5000;

class Window {
  readonly #clock: Clock;
  readonly #inFlight: Semaphore;
  #untilMs = 0;
  #baselineMs = Infinity;
  #halvedMs = -Infinity;
  #fastWrites = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#inFlight = new Semaphore(clock, limitMin);
  }

  /** Records an urgent write. */
  hold(nowMs: number): void {
    if (nowMs >= this.#untilMs) this.#inFlight.permits.limit = limitMin;
    this.#untilMs = nowMs + holdMs;
  }

  /** It lasts while writes are in it, so that later ones do not overtake them. */
  isOver(nowMs: number): boolean {
    return nowMs >= this.#untilMs && this.#inFlight.permits.taken === 0;
  }

  async run<T>(deadline: Deadline, write: () => Promise<T>): Promise<T> {
    if (this.#inFlight.takeNow() === null)
      await this.#inFlight.wait(deadline.with(notBegun), 'MANAGER_QUERY_TIMEOUT');
    const startMs = this.#clock.nowMs();
    const isBaseline = this.#inFlight.permits.taken <= limitMin;
    try {
      const result = await write();
      this.#adapt(startMs, isBaseline);
      return result;
    } finally {
      this.#inFlight.release();
    }
  }

  #adapt(startMs: number, isBaseline: boolean): void {
    const { permits } = this.#inFlight;
    const nowMs = this.#clock.nowMs();
    const tookMs = nowMs - startMs;
    if (tookMs < this.#baselineMs) this.#baselineMs = tookMs;
    else if (isBaseline) this.#baselineMs += baselineAlpha * (tookMs - this.#baselineMs);
    if (nowMs >= this.#untilMs) permits.limit = Infinity;
    else if (tookMs > slowTimes * this.#baselineMs) {
      // Only writes that began after a change of the limit show its effect.
      if (startMs < this.#halvedMs) return;
      permits.limit = Math.max(limitMin, Math.floor(permits.limit / 2));
      this.#halvedMs = nowMs;
      this.#fastWrites = 0;
    } else if (permits.taken >= permits.limit && ++this.#fastWrites >= permits.limit) {
      permits.limit++;
      this.#fastWrites = 0;
    }
  }
}

export class LowWriteLimit {
  readonly #clock: Clock;
  /** By caller: only its own urgent writes slow its Low ones, so it gains nothing over others. */
  readonly #windows = new Map<string, Window>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  run<T>(
    caller: string,
    priority: Priority | undefined,
    deadline: Deadline,
    write: () => Promise<T>,
  ): Promise<T> {
    if (priority === undefined || priority === 'Normal') return write();
    const nowMs = this.#clock.nowMs();
    const window = this.#windows.get(caller);
    if (priority === 'Low')
      return window === undefined || window.isOver(nowMs) ? write() : window.run(deadline, write);
    (window ?? this.#open(caller, nowMs)).hold(nowMs);
    return write();
  }

  #open(caller: string, nowMs: number): Window {
    for (const [other, window] of this.#windows) if (window.isOver(nowMs)) this.#windows.delete(other);
    const window = new Window(this.#clock);
    this.#windows.set(caller, window);
    return window;
  }
}
