import { ManualClock } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import { longMs, ReplicaProgress } from '../../src/replication/progress/replica-progress.ts';

/** A follower without a leader, whose database applies batches that take a given time. */
function setUp() {
  const clock = new ManualClock();
  const batch = { beganMs: 0, endMs: 0 };
  const load = () =>
    clock.nowMs() < batch.endMs ? { applying: { index: 1, elapsedMs: clock.nowMs() - batch.beganMs } } : {};
  const status = { log: null, leaderId: null, standing: 'voter', voters: ['a', 'b'], learners: [] };
  const [ticksMs, pollsMs]: [number[], number[]] = [[], []];
  const progress = new ReplicaProgress({
    nodeId: 'a',
    clock,
    tracer: undefined,
    shard: { group: 1, database: { load } as never, watch: { holderId: null } as never },
    log: { status: () => status, onEvent: () => undefined } as never,
    exchange: () => (pollsMs.push(clock.nowMs()), new Promise(() => undefined)),
    onBug: (error) => expect.unreachable(String(error)),
  });
  progress.onTick(() => void ticksMs.push(clock.nowMs()));
  const apply = (ms: number): Promise<void> => {
    Object.assign(batch, { beganMs: clock.nowMs(), endMs: clock.nowMs() + ms });
    progress.watchApply();
    return clock.advance(ms);
  };
  return { clock, progress, apply, ticksMs, pollsMs };
}

describe('the watch for long entries', () => {
  it('ticks rarely while batches are short', async () => {
    const { apply, ticksMs, pollsMs } = setUp();
    for (let count = 0; count < 300; count++) await apply(7);
    expect(ticksMs.length).toBeLessThanOrEqual(11);
    expect(pollsMs).toEqual([]);
  });

  it.each([0, 10, 120, 190])('announces a long batch in time, after a short one of %i ms', async (ms) => {
    const { clock, apply, pollsMs } = setUp();
    await apply(ms);
    const longAtMs = clock.nowMs() + longMs;
    await apply(1000);
    expect(pollsMs[0]).toBeGreaterThanOrEqual(longAtMs);
    expect(pollsMs[0]).toBeLessThan(longAtMs + 50);
  });

  it('does not make a waiting caller wait for the tick of a batch', async () => {
    const { clock, progress, apply, ticksMs } = setUp();
    await apply(10);
    const dueMs = clock.nowMs() + 50;
    progress.watch();
    await clock.advance(1000);
    expect(ticksMs).toEqual([dueMs]);
  });
});
