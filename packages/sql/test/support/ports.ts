import type { Clock } from '@cluster/core';
import { systemPorts } from '../../src/node/system-ports.ts';

/** Without worker threads. */
export const ports = systemPorts(null);

/** A clock that `vi.useFakeTimers()` controls. */
export const fakeableClock: Clock = {
  nowMs: () => performance.now(),
  setTimer: (delayMs, fire) => {
    const timer = setTimeout(fire, delayMs);
    return { cancel: () => clearTimeout(timer) };
  },
};
