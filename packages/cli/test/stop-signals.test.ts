import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { StopSignals } from '../src/node/stop-signals.ts';
import { interruptible } from '../src/node/transfer.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** @returns false if the signal would have ended the process. */
const interrupt = (): boolean => process.emit('SIGINT', 'SIGINT');

it('ignores a repeat within one second, and takes a later signal as the next request', () => {
  const signals = new StopSignals();
  const requests: string[] = [];
  signals.onNext(() => requests.push('leave'));
  interrupt();
  signals.onNext(() => requests.push('hurry'));
  vi.advanceTimersByTime(999);
  interrupt();
  expect(requests).toEqual(['leave']);
  vi.advanceTimersByTime(2);
  interrupt();
  expect(requests).toEqual(['leave', 'hurry']);
  expect(interrupt()).toBe(true);
  vi.advanceTimersByTime(1001);
  expect(interrupt()).toBe(false);
});

it('lets an interrupted transfer clean up although the signal arrives twice', async () => {
  const outcome = await interruptible(async (signal) => [interrupt(), interrupt(), signal.aborted]);
  expect(outcome).toEqual([true, true, true]);
  vi.advanceTimersByTime(1001);
  expect(interrupt()).toBe(false);
});
