import { StallMeter } from '@cluster/core/support';
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { DialQueue } from '../src/node/dial-queue.ts';

it('starts one dial per event loop iteration, in order', async () => {
  const [queue, started] = [new DialQueue(), [] as number[]];
  for (const dial of [1, 2, 3]) queue.add(() => void started.push(dial));
  expect(started).toEqual([1]);
  await setImmediate();
  expect(started).toEqual([1, 2]);
  await setImmediate();
  expect(started).toEqual([1, 2, 3]);
});

it.each([
  [0, 3000],
  [2000, 4950],
  [14_000, 15_000],
])('with a stall of %i ms, a handshake with a timeout of 3 s ends after %i ms', (stallMs, expectedMs) => {
  let nowMs = 0;
  const timers = new Set<{ dueMs: number; fire: () => void }>();
  const clock = {
    nowMs: () => nowMs,
    setTimer(delayMs: number, fire: () => void) {
      const timer = { dueMs: nowMs + delayMs, fire };
      timers.add(timer);
      return { cancel: () => void timers.delete(timer) };
    },
  };
  let firedMs: number | undefined;
  new StallMeter(clock).setTimer(3000, () => (firedMs = nowMs));
  for (nowMs = stallMs; timers.size > 0; nowMs += 50)
    for (const timer of timers) if (timer.dueMs <= nowMs && timers.delete(timer)) timer.fire();
  expect(firedMs).toBe(expectedMs);
});
