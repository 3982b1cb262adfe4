/** A clock that knows its pending timers, each of which would keep a real process alive. */
import type { Clock, TimerHandle } from '@cluster/core';

export class TrackedClock implements Clock {
  readonly #clock: Clock;
  readonly #keepsStacks: boolean;
  readonly #pending = new Set<{
    readonly dueMs: number;
    readonly fire: () => void;
    readonly site: Error | null;
  }>();

  /** @param keepsStacks records where each timer was set, which is slow. */
  constructor(clock: Clock, keepsStacks: boolean) {
    this.#clock = clock;
    this.#keepsStacks = keepsStacks;
  }

  /** Describes each timer that has neither fired nor been cancelled. */
  get pending(): string[] {
    return [...this.#pending].map(({ dueMs, fire, site }) => {
      const source = String(fire).replaceAll(/\s+/g, ' ');
      return `in ${Math.round(dueMs - this.nowMs())} ms: ${source}${site === null ? '' : `, set by ${site.stack}`}`;
    });
  }

  readonly nowMs = (): number => this.#clock.nowMs();

  readonly setTimer = (delayMs: number, fire: () => void): TimerHandle => {
    // It stands for `setImmediate()`, which delays no exit. On a slow machine it may still be queued when the process ends.
    if (delayMs === 0) return this.#clock.setTimer(0, fire);
    const timer = {
      dueMs: this.nowMs() + delayMs,
      fire,
      site: this.#keepsStacks ? new Error('this call') : null,
    };
    this.#pending.add(timer);
    const handle = this.#clock.setTimer(delayMs, () => {
      this.#pending.delete(timer);
      fire();
    });
    return {
      cancel: () => {
        this.#pending.delete(timer);
        handle.cancel();
      },
    };
  };
}
