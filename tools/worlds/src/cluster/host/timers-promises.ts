/** Replaces `node:timers/promises`. */
import { ambient } from './ambient.ts';

export const setTimeout = (delayMs = 0): Promise<void> =>
  new Promise((resolve) => void ambient.host().clock.setTimer(delayMs, resolve));

export const setImmediate = (): Promise<void> => setTimeout();
