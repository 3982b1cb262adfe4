/** Replaces `node:timers/promises`. */
import { ambient } from './ambient.ts';

export async function setTimeout(
  delayMs = 0,
  _value?: undefined,
  options?: { readonly signal?: AbortSignal },
): Promise<void> {
  await new Promise<void>((resolve) => void ambient.host().clock.setTimer(delayMs, resolve));
  options?.signal?.throwIfAborted();
}

export const setImmediate = (): Promise<void> => setTimeout();
