import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { Deadline } from '../../../src/base/deadline.ts';
import type { Priority } from '../../../src/base/types.ts';
import { LowWriteLimit } from '../../../src/data/queries/writes/low-write-limit.ts';

/** A log that commits each write after a round trip, and applies them one at a time. */
function setUp(roundTripMs: number, applyMs: number) {
  const clock = new ManualClock();
  const limit = new LowWriteLimit(clock);
  const started: number[] = [];
  let [sent, freeAtMs] = [0, 0];
  /** @returns its latency. */
  const write = async (caller: string, priority: Priority): Promise<number> => {
    const [startMs, number] = [clock.nowMs(), sent++];
    await limit.run(caller, priority, new Deadline(clock, 600_000, undefined), () => {
      if (priority === 'Low') started.push(number);
      freeAtMs = Math.max(freeAtMs, clock.nowMs() + roundTripMs) + applyMs;
      return new Promise<void>((resolve) => clock.setTimer(freeAtMs - clock.nowMs(), resolve));
    });
    return clock.nowMs() - startMs;
  };
  const flood = (caller: string, count: number): void => {
    for (let i = 0; i < count; i++) void write(caller, 'Low');
  };
  const pass = async (ms: number): Promise<void> => {
    for (let at = 0; at < ms; at += 5) await clock.advance(5);
  };
  return { flood, pass, started, write };
}

it('an urgent write waits for few of the Low writes of its caller', async () => {
  const { flood, pass, write } = setUp(5, 5);
  void write('a', 'High');
  flood('a', 1000);
  await pass(1000);
  const [tookMs] = await Promise.all([write('a', 'Critical'), pass(5000)]);
  expect(tookMs).toBeLessThan(50);
});

it('the limit grows where the network is slow and the writes are not', async () => {
  const { flood, pass, started, write } = setUp(50, 0);
  void write('a', 'Critical');
  flood('a', 1000);
  await pass(2000);
  // With the lowest limit, 80 would have started.
  expect(started.length).toBeGreaterThan(400);
});

it('other callers are not limited, nor is one whose urgent writes have ended', async () => {
  const { flood, pass, started, write } = setUp(5, 0);
  void write('a', 'Critical');
  flood('b', 100);
  expect(started).toHaveLength(100);
  await pass(5000);
  flood('a', 100);
  expect(started).toHaveLength(200);
});

it('Low writes keep their order when the limit ends', async () => {
  const { flood, pass, started, write } = setUp(5, 50);
  void write('a', 'Critical');
  flood('a', 120);
  await pass(5100);
  flood('a', 5);
  await pass(2000);
  expect(started).toEqual(Array.from({ length: 125 }, (_, at) => at + 1));
});
