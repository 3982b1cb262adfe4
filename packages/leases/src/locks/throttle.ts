import type { Done } from '@cluster/core';
import { Fifo } from '@cluster/core/support';

const inFlightMax = 128;

/**
 * Limits the control store calls of locks that are in flight, and starts the others in order. Heartbeats of the node lease use the same
 * store. Behind thousands of lock calls they would be late, and the node would lose all its locks.
 */
export class Throttle {
  readonly #waiting = new Fifo<() => void>();
  #inFlight = 0;
  #isStarting = false;

  /** @param start must call its argument once. */
  run<T>(start: (done: Done<T>) => void, done: Done<T>): void {
    this.#waiting.push(() =>
      start((outcome) => {
        this.#inFlight--;
        done(outcome);
        this.#startWaiting();
      }),
    );
    this.#startWaiting();
  }

  /** A loop and not recursion, because calls may complete synchronously. */
  #startWaiting(): void {
    if (this.#isStarting) return;
    this.#isStarting = true;
    try {
      while (this.#inFlight < inFlightMax && this.#waiting.size > 0) {
        this.#inFlight++;
        this.#waiting.shift()?.();
      }
    } finally {
      this.#isStarting = false;
    }
  }
}
