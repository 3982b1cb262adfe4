import { expect, it } from 'vitest';
import { overloadPauseMs } from '../src/core/scaling.ts';
import { TimerLag } from '../src/node/timer-lag.ts';

it('postpones timers only while a late process has a burst of claims to gossip', () => {
  expect(overloadPauseMs('gossip', 3, 5000)).toBe(0);
  expect(overloadPauseMs('gossip', 50, 10)).toBe(0);
  expect(overloadPauseMs('gossip', 50, 120)).toBe(200);
  expect(overloadPauseMs('probe', 50, 120)).toBe(1200);
  expect(overloadPauseMs('probe', 50, 60_000)).toBe(4000);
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
