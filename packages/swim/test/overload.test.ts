import { TimerLag } from '@cluster/core/support';
import { expect, it } from 'vitest';
import { overloadPauseMs } from '../src/core/scaling.ts';

it('postpones timers only while a late process has a burst of claims to gossip', () => {
  expect(overloadPauseMs('gossip', 3, 5000, 32)).toBe(0);
  expect(overloadPauseMs('gossip', 50, 10, 32)).toBe(0);
  expect(overloadPauseMs('gossip', 50, 120, 32)).toBe(200);
  expect(overloadPauseMs('probe', 50, 120, 32)).toBe(1200);
  expect(overloadPauseMs('probe', 50, 60_000, 32)).toBe(4000);
});

it('counts two claims as a burst in a large pool, so that a single crash is detected without delay', () => {
  expect(overloadPauseMs('probe', 1, 120, 33)).toBe(0);
  expect(overloadPauseMs('probe', 2, 120, 33)).toBe(1200);
  expect(overloadPauseMs('probe', 10, 120, 32)).toBe(0);
});

it('remembers a late timer, and forgets it within seconds', () => {
  let [nowMs, fire] = [0, (): void => undefined];
  const lag = new TimerLag({
    nowMs: () => nowMs,
    setTimer: (_delayMs, due) => ((fire = due), { cancel: () => undefined }),
  });
  lag.clock.setTimer(200, () => undefined);
  nowMs = 1000;
  fire();
  expect(lag.ms).toBe(800);
  nowMs += 6000;
  expect(lag.ms).toBe(100);
});
