import type { Clock, TimerHandle, WallClock } from '@cluster/core';
import type { Host } from './host.ts';
import type { Kernel } from './kernel.ts';

// The step of the virtual clock. A shorter delay would not advance it, and the timer would wait for ever.
const delayMinMs = 0.001;

/**
 * The clock of a process. Its timers end with the process, wait while that is paused, are late if it is slow, and drift
 * with its host.
 */
export function hostClock(kernel: Kernel, host: Host): Clock {
  const { incarnation, time } = host;
  return {
    nowMs: () => time.at(kernel.nowMs),
    setTimer: (delayMs, fire) => {
      const dueMs = time.at(kernel.nowMs) + delayMs;
      const arm = (localMs: number): TimerHandle =>
        kernel.after(localMs / time.rate, wake, host, incarnation, true);
      const wake = (): void => {
        const remainingMs = dueMs - time.at(kernel.nowMs);
        // A timer is never early: if the clock has been slowed down meanwhile, the timer waits for the remaining time.
        if (remainingMs > 0) event = arm(Math.max(remainingMs, delayMinMs));
        else fire();
      };
      let event = arm(delayMs);
      return { cancel: () => event.cancel() };
    },
  };
}

// Every world begins at the same moment: 2026-01-01T00:00:00Z.
const epochMs = 1_767_225_600_000;

export function worldWallClock(kernel: Kernel): WallClock {
  return { nowMs: () => epochMs + kernel.nowMs };
}
