/**
 * Callers that get their answers together mostly come back together, but their proposals arrive in pieces. If the first piece
 * went alone, each round would take two flushes and twice the messages. So it waits for as many proposals as were answered.
 *
 * Other callers come back late or never. The more often a wait does not pay, the more rarely it is tried.
 */

/** The longest wait: timers are no shorter. */
export const returnMs = 1;
/** A wait pays if all callers come within this share of the time that a proposal takes. */
const payingShare = 0.5;
const skipsMax = 255;

export class ReturningCallers {
  /** How many proposals were answered since the last batch began, and how long the last of them took. */
  #answered = 0;
  #tookMs = 0;
  /** When the wait began; null: there is none. */
  #sinceMs: number | null = null;
  /** How many waits are left out after one that did not pay, and how many of these remain. */
  #penalty = 0;
  #skips = 0;

  answered(tookMs: number): void {
    this.#answered++;
    this.#tookMs = tookMs;
  }

  /** Whether so many proposals should wait for more. */
  awaits(queued: number, nowMs: number): boolean {
    if (queued >= this.#answered) return false;
    if (this.#skips > 0) {
      this.#skips--;
      this.#answered = 0;
      return false;
    }
    this.#sinceMs ??= nowMs;
    return true;
  }

  /** A batch of so many proposals begins. */
  began(proposals: number, nowMs: number): void {
    if (this.#sinceMs !== null) {
      const hasPaid = proposals >= this.#answered && nowMs - this.#sinceMs <= payingShare * this.#tookMs;
      if (hasPaid) this.#penalty >>= 1;
      else this.#skips = this.#penalty = Math.min(this.#penalty * 4 + 1, skipsMax);
    }
    this.#sinceMs = null;
    this.#answered = 0;
  }
}
