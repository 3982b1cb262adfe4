import type { Clock } from '@cluster/core';
import { ManualClock } from '@cluster/sim/testing';
import { expect, test } from 'vitest';
import { checkSections } from '../../../src/wiring/config-sections.ts';
import { parseManagerConfig } from '../../../src/base/config.ts';
import { EventLoopWatch } from '../../../src/base/event-loop-watch.ts';

test.each([1, 2001, 30_000])(
  'with stallToleranceMs %i, the timeouts are valid and outlast a stall',
  (stallToleranceMs) => {
    const config = checkSections(parseManagerConfig({ stallToleranceMs }));
    const { attemptTimeoutMs, coordination, messaging, raft, swim } = config;
    const timeouts = [
      attemptTimeoutMs,
      coordination && coordination.leaseTtlMs / 4,
      messaging['pingTimeoutMs'],
      raft['electionTimeoutMinMs'],
      Number(swim['suspicionMult']) * 1000,
    ];
    for (const timeoutMs of timeouts) expect(timeoutMs).toBeGreaterThan(stallToleranceMs);
  },
);

test('settings that are given take precedence over stallToleranceMs', () => {
  const given = { queryTimeoutMs: 3000, coordination: false, swim: { probePeriodMs: 700 } } as const;
  const config = parseManagerConfig({
    ...given,
    stallToleranceMs: 2000,
    raft: { electionTimeoutMaxMs: 900 },
  });
  expect(checkSections(config)).toMatchObject({ ...given, attemptTimeoutMs: 3000 });
  expect(config.raft).not.toHaveProperty('electionTimeoutMinMs');
});

test('a stall beyond the tolerance is reported for 30 s', async () => {
  const timers = new ManualClock();
  let stalledMs = 0;
  const clock: Clock = {
    nowMs: () => timers.nowMs() + stalledMs,
    setTimer: (ms, fire) => timers.setTimer(ms, fire),
  };
  const [strict, tolerant] = [new EventLoopWatch(clock), new EventLoopWatch(clock, 2000)];
  strict.start();
  tolerant.start();
  stalledMs = 2000;
  await timers.advance(1000);
  expect([strict.problem(), tolerant.problem()]).toEqual([
    expect.stringContaining('event loop delay of 2000 ms'),
    null,
  ]);
  await timers.advance(30_000);
  expect(strict.problem()).toBeNull();
});
