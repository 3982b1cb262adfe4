/**
 * The monotonic clock of a host, which may run fast or slow: local time grows by `rate` for each true millisecond. When the rate
 * changes, local time is continuous: it neither jumps nor goes back.
 */
export class LocalTime {
  #rate = 1;
  /** When the current rate began, in true time and in local time. */
  #fromMs = 0;
  #localMs = 0;

  get rate(): number {
    return this.#rate;
  }

  at(trueMs: number): number {
    // A clock that was never changed shows the true time exactly, without rounding.
    if (this.#rate === 1 && this.#fromMs === this.#localMs) return trueMs;
    return this.#localMs + (trueMs - this.#fromMs) * this.#rate;
  }

  setRate(rate: number, trueMs: number): void {
    this.#localMs = this.at(trueMs);
    this.#fromMs = trueMs;
    this.#rate = rate;
  }
}
