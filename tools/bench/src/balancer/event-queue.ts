/**
 * Virtual time for a simulation of millions of small events: a binary heap over two arrays, so that an event allocates no object.
 * Timers set through the `Clock` use the same time.
 */
import type { Clock, TimerHandle } from '@cluster/core';

/** An event is a kind and the number of a query, packed into one number. */
export const kindSpan = 0x100_0000;
/** The kind under which timers are kept; all others are the owner's. */
const timerKind = 0;

export class EventQueue implements Clock {
  #dueMs: Float64Array = new Float64Array(1024);
  #codes: Float64Array = new Float64Array(1024);
  #size = 0;
  #nowMs = 0;
  readonly #timers = new Map<number, () => void>();
  #lastTimer = 0;

  nowMs(): number {
    return this.#nowMs;
  }

  /** @param kind above 0 */
  schedule(delayMs: number, kind: number, query: number): void {
    this.#push(this.#nowMs + delayMs, kind * kindSpan + query);
  }

  setTimer(delayMs: number, fire: () => void): TimerHandle {
    const timer = (this.#lastTimer = (this.#lastTimer + 1) % kindSpan);
    this.#timers.set(timer, fire);
    this.#push(this.#nowMs + delayMs, timerKind * kindSpan + timer);
    return { cancel: () => void this.#timers.delete(timer) };
  }

  /** Advances time to the next non-timer event and returns its code; earlier timers fire. -1 = no event is left. */
  next(): number {
    while (this.#size > 0) {
      this.#nowMs = this.#dueMs[0] as number;
      const code = this.#codes[0] as number;
      this.#removeFirst();
      if (code >= kindSpan) return code;
      const fire = this.#timers.get(code);
      this.#timers.delete(code);
      fire?.();
    }
    return -1;
  }

  #push(dueMs: number, code: number): void {
    if (this.#size === this.#dueMs.length) this.#grow();
    const [times, codes] = [this.#dueMs, this.#codes];
    let at = this.#size++;
    while (at > 0) {
      const up = (at - 1) >> 1;
      if ((times[up] as number) <= dueMs) break;
      times[at] = times[up] as number;
      codes[at] = codes[up] as number;
      at = up;
    }
    times[at] = dueMs;
    codes[at] = code;
  }

  #removeFirst(): void {
    const [times, codes] = [this.#dueMs, this.#codes];
    const size = --this.#size;
    const dueMs = times[size] as number;
    let at = 0;
    for (let down = 1; down < size; down = 2 * at + 1) {
      if (down + 1 < size && (times[down + 1] as number) < (times[down] as number)) down++;
      if ((times[down] as number) >= dueMs) break;
      times[at] = times[down] as number;
      codes[at] = codes[down] as number;
      at = down;
    }
    times[at] = dueMs;
    codes[at] = codes[size] as number;
  }

  #grow(): void {
    const larger = (column: Float64Array): Float64Array => {
      const copy = new Float64Array(column.length * 2);
      copy.set(column);
      return copy;
    };
    this.#dueMs = larger(this.#dueMs);
    this.#codes = larger(this.#codes);
  }
}
