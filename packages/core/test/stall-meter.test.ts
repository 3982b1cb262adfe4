import { StallMeter } from '@cluster/core/support';
import { describe, expect, it } from 'vitest';
import { VirtualClock } from './virtual-clock.ts';

describe('time without stalls', () => {
  it('excludes exactly the stall that a late timer reveals', () => {
    let stalledMs = 0;
    const virtual = new VirtualClock();
    const clock = {
      nowMs: () => virtual.nowMs() + stalledMs,
      setTimer: virtual.setTimer.bind(virtual),
    };
    const steady = new StallMeter(clock);
    const begun = steady.begin();
    virtual.runUntil(virtual.nowMs() + 120);
    // The process stalls for 700 ms; its timers fire after that.
    stalledMs = 700;
    virtual.runUntil(virtual.nowMs() + 80);
    const during = steady.begin();
    virtual.runUntil(virtual.nowMs() + 30);
    expect(steady.end(during)).toBe(30);
    expect(Math.abs(steady.end(begun) - 230)).toBeLessThanOrEqual(50);
    const after = steady.begin();
    virtual.runUntil(virtual.nowMs() + 1000);
    expect(steady.end(after)).toBe(1000);
  });

  it.each([
    ['never', 0, 250],
    ['all the time, and extends it four times', 30, 520],
    ['for seconds, and does not extend it', 5000, 5250],
  ])('ends a timeout in a process that stalls %s', (_how, lateMs, expectedMs) => {
    const virtual = new VirtualClock();
    const clock = {
      nowMs: () => virtual.nowMs(),
      setTimer: (delayMs: number, fire: () => void) => virtual.setTimer(delayMs + lateMs, fire),
    };
    const [beganMs, firedMs] = [virtual.nowMs(), [] as number[]];
    new StallMeter(clock, () => 1000).setTimer(250, () => void firedMs.push(virtual.nowMs() - beganMs));
    virtual.runUntil(beganMs + 60_000);
    expect(firedMs).toEqual([expectedMs]);
  });

  it('makes a clock that omits stalls, up to a limit', () => {
    const virtual = new VirtualClock();
    let lateMs = 0;
    const meter = new StallMeter({
      nowMs: () => virtual.nowMs(),
      setTimer: (delayMs, fire) => virtual.setTimer(delayMs + lateMs, fire),
    });
    const clock = meter.startClock(3000);
    virtual.runUntil(virtual.nowMs() + 1000);
    expect(clock.nowMs()).toBe(virtual.nowMs());
    lateMs = 900;
    virtual.runUntil(virtual.nowMs() + 2100);
    // Two stalls have ended, and a third one is in progress.
    expect(virtual.nowMs() - clock.nowMs()).toBe(1900);
    const duringStallMs = clock.nowMs();
    virtual.runUntil(virtual.nowMs() + 700);
    expect(clock.nowMs()).toBe(duringStallMs);
    virtual.runUntil(virtual.nowMs() + 9000);
    expect(virtual.nowMs() - clock.nowMs()).toBe(3000);
  });
});
