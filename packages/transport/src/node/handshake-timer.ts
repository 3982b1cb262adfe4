/**
 * The timeout of a TLS handshake. It omits the time in which this process was starved of CPU: a busy host that abandoned its handshakes
 * would have to repeat them, and be busier still.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import { StallMeter } from '@cluster/core/support';

/** Caps the omitted time, as a multiple of the timeout. */
export const stalledShareMax = 4;

export function setHandshakeTimer(clock: Clock, timeoutMs: number, fire: () => void): TimerHandle {
  const stalls = new StallMeter(clock);
  const running = stalls.startClock(stalledShareMax * timeoutMs);
  const dueMs = running.nowMs() + timeoutMs;
  const check = (): void => {
    const leftMs = dueMs - running.nowMs();
    if (leftMs > 0) return void (timer = clock.setTimer(leftMs, check));
    stalls.stop();
    fire();
  };
  let timer = clock.setTimer(timeoutMs, check);
  return {
    cancel: () => {
      stalls.stop();
      timer.cancel();
    },
  };
}
