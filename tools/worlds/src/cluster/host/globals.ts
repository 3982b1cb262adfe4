/** The globals that `build.ts` replaces in the whole bundle. */
import type { TimerHandle } from '@cluster/core';
import { ambient } from './ambient.ts';

class Timeout {
  readonly #arm: () => TimerHandle;
  #handle: TimerHandle;

  constructor(run: () => void, delayMs: number, repeats: boolean) {
    const { clock } = ambient.host();
    this.#arm = () =>
      clock.setTimer(delayMs, () => {
        if (repeats) this.#handle = this.#arm();
        run();
      });
    this.#handle = this.#arm();
  }

  close(): void {
    this.#handle.cancel();
  }

  unref(): this {
    return this;
  }
}

type Callback = (...args: unknown[]) => void;

export const setTimeout = (run: Callback, delayMs = 0, ...args: unknown[]): Timeout =>
  new Timeout(() => run(...args), delayMs, false);
export const setInterval = (run: Callback, delayMs: number): Timeout => new Timeout(run, delayMs, true);
export const setImmediate = (run: Callback, ...args: unknown[]): Timeout => setTimeout(run, 0, ...args);
export const clearTimeout = (timeout: Timeout | null | undefined): void => timeout?.close();

const monotonicMs = (): number => ambient.host().clock.nowMs();
const wallMs = (): number => Math.floor(ambient.host().wallClock.nowMs());
const random = (): number => ambient.host().entropy.float();
/** A simulated command must not catch the signals of the real process. */
const once = (): object => ({ once });

export {
  once as 'process.once',
  random as 'Math.random',
  clearTimeout as clearImmediate,
  clearTimeout as clearInterval,
  monotonicMs as 'performance.now',
  setImmediate as 'process.nextTick',
  wallMs as 'Date.now',
};
