/**
 * Wakes those who wait until this node has applied enough of a log. It looks for all of them together, and only when the log has
 * applied something. A log that does not tell that is polled.
 */
import type { Clock } from '@cluster/core';
import type { LogComponent } from './ports.ts';

type Log = Pick<LogComponent, 'status' | 'position' | 'onProgress'>;

interface Waiting {
  readonly index: number;
  readonly wake: () => void;
}

export class AppliedWatch {
  readonly #clock: Clock;
  readonly #everyMs: number;
  readonly #log: () => Log | null;
  readonly #waiting = new Set<Waiting>();
  /** Cancels the next look. */
  #cancel: (() => void) | null = null;
  #lookedMs = -Infinity;

  /**
   * @param everyMs the least time between two looks, so that a busy log wakes nobody for each entry.
   * @param log null where it is gone: then all are woken.
   */
  constructor(clock: Clock, everyMs: number, log: () => Log | null) {
    this.#clock = clock;
    this.#everyMs = everyMs;
    this.#log = log;
  }

  /** Calls `wake` once this index is applied, and never within this call. @returns a function that stops waiting. */
  until(index: number, wake: () => void): () => void {
    const waiting = { index, wake };
    this.#waiting.add(waiting);
    if (index <= this.#appliedIndex()) this.#lookIn(0);
    else if (this.#cancel === null) this.#awaitProgress();
    return () => {
      this.#waiting.delete(waiting);
      if (this.#waiting.size === 0) this.#plan(null);
    };
  }

  #appliedIndex(): number {
    const log = this.#log();
    return (log?.position?.() ?? log?.status())?.appliedIndex ?? Infinity;
  }

  #awaitProgress(): void {
    this.#plan(this.#log()?.onProgress?.(this.#progressed) ?? null);
    if (this.#cancel === null) this.#lookIn(this.#everyMs);
  }

  readonly #progressed = (): void => {
    const leftMs = this.#lookedMs + this.#everyMs - this.#clock.nowMs();
    if (leftMs > 0) this.#lookIn(leftMs);
    else this.#look();
  };

  #lookIn(delayMs: number): void {
    const timer = this.#clock.setTimer(delayMs, this.#look);
    this.#plan(() => timer.cancel());
  }

  #plan(cancel: (() => void) | null): void {
    this.#cancel?.();
    this.#cancel = cancel;
  }

  readonly #look = (): void => {
    this.#lookedMs = this.#clock.nowMs();
    this.#awaitProgress();
    const applied = this.#appliedIndex();
    // Whoever is woken stops waiting.
    for (const { index, wake } of this.#waiting) if (index <= applied) wake();
  };
}
