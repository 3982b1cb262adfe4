import { expect, onTestFinished, test, vi } from 'vitest';
import { LongWork } from '../src/node/apply/long-work.ts';
import { fakeableClock } from './support/ports.ts';

function writer() {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const clock = {
    ...fakeableClock,
    advance: (ms: number) => vi.advanceTimersByTimeAsync(ms),
  };
  const work = new LongWork({
    ports: { clock, backgroundClock: clock } as never,
    dir: 'db',
    currentEntry: new SharedArrayBuffer(8),
    apply: () => undefined,
    transactionMaxMs: () => 60_000,
  });
  return { clock, work, apply: () => work.apply({ entries: [], lastIndex: 1 } as never, () => undefined) };
}

test.each([0, 3000])(
  'a batch that arrives %i ms into a statement is blocked by its transaction',
  async (ms) => {
    const { clock, work, apply } = writer();
    const end = work.executing(1);
    await clock.advance(ms);
    apply();
    await clock.advance(3000);
    expect(work.applyBlockedMsAgo).toBe(0);
    end(true);
    await clock.advance(1000);
    expect(work.applyBlockedMsAgo).toBeCloseTo(1000, -2);
  },
);

test('a batch is blocked by a dry run that locks the file', async () => {
  const { clock, work, apply } = writer();
  await work.lockingFile(async () => {
    apply();
    await clock.advance(3000);
    expect(work.applyBlockedMsAgo).toBe(0);
  });
  await clock.advance(1000);
  expect(work.applyBlockedMsAgo).toBe(1000);
});

test('a batch is not blocked by a statement behind it', async () => {
  const { clock, work, apply } = writer();
  apply();
  work.executing(1);
  await clock.advance(3000);
  expect(work.applyBlockedMsAgo).toBeUndefined();
});
