/** What the tests of several packages need. It is not published. */
import { type Clock, ClusterError, type TimerHandle } from '@cluster/core';

export const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
export const decode = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** A clock that advances only on request, and lets promises settle in between. */
export class ManualClock implements Clock {
  #nowMs = 0;
  #timers: { readonly dueMs: number; readonly fire: () => void; cancelled: boolean }[] = [];

  nowMs(): number {
    return this.#nowMs;
  }

  setTimer(delayMs: number, fire: () => void): TimerHandle {
    const timer = { dueMs: this.#nowMs + delayMs, fire, cancelled: false };
    this.#timers.push(timer);
    return { cancel: () => void (timer.cancelled = true) };
  }

  async advance(ms: number): Promise<void> {
    const untilMs = this.#nowMs + ms;
    for (;;) {
      await settle();
      this.#timers = this.#timers.filter(({ cancelled }) => !cancelled);
      const next = this.#timers.filter(({ dueMs }) => dueMs <= untilMs).sort((a, b) => a.dueMs - b.dueMs)[0];
      if (next === undefined) break;
      this.#nowMs = Math.max(this.#nowMs, next.dueMs);
      next.cancelled = true;
      next.fire();
    }
    this.#nowMs = untilMs;
  }
}

/** A clock that tracks its pending timers. */
export class CountingClock extends ManualClock {
  readonly waiting = new Set<object>();

  override setTimer(delayMs: number, fire: () => void): TimerHandle {
    const own = {};
    this.waiting.add(own);
    const timer = super.setTimer(delayMs, () => {
      this.waiting.delete(own);
      fire();
    });
    return {
      cancel: () => {
        this.waiting.delete(own);
        timer.cancel();
      },
    };
  }
}

/** Lets every promise that can settle do so. */
export async function settle(): Promise<void> {
  for (let i = 0; i < 50; i++) await Promise.resolve();
}

/** Polls in real time. @param what names the awaited condition, for the timeout error. */
export async function until(
  holds: () => boolean | Promise<boolean>,
  what: string = holds.toString(),
  withinMs = 120_000,
): Promise<void> {
  const endMs = performance.now() + withinMs;
  while (!(await holds())) {
    if (performance.now() > endMs) throw new Error(`not within ${withinMs} ms: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

/** The error that a promise rejects with. It is caught immediately, so that a test may continue while the work is in flight. */
export const rejection = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    (value) => new Error(`resolved to ${JSON.stringify(value)}`),
    (error: unknown) => error,
  );

export const failure = (
  code: string,
  retry: 'safe' | 'unsafe' | 'useless',
  fault: 'environment' | 'caller' | 'peer' = 'environment',
): ClusterError => new ClusterError({ code, fault, message: `${code} happened.`, advice: 'None.', retry });
