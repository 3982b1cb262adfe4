import { ClusterError, type Outcome } from '@cluster/core';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { withApplyRetry } from '../src/node/apply/apply-retry.ts';
import { fakeableClock } from './support/ports.ts';

const warned = vi.fn();
beforeEach(() => {
  vi.useFakeTimers();
  warned.mockClear();
});
afterEach(() => {
  vi.useRealTimers();
});

const full = new ClusterError({
  code: 'SQL_DATABASE_FAILED',
  fault: 'environment',
  message: 'The disk is full.',
  advice: 'None.',
});

/** A replica whose work fails, and the outcome after a few seconds. */
function copy(attemptsThatFail: number, { isAlone = true, mayPass = true, isShortage = false } = {}) {
  const seen = {
    attempts: 0,
    outcome: null as Outcome<string> | null,
    mayPass,
    obstacle: null as ClusterError | null,
  };
  withApplyRetry<string>(
    {
      ports: { clock: fakeableClock, warn: warned },
      work: (done) =>
        done(
          ++seen.attempts > attemptsThatFail ? { ok: true, value: 'applied' } : { ok: false, error: full },
        ),
      mayPass: () => seen.mayPass,
      isShortage: () => isShortage,
      hasSucceededElsewhere: async () => !isAlone,
      onObstacle: (error) => (seen.obstacle = error),
    },
    (outcome) => (seen.outcome = outcome),
  );
  return seen;
}

it('retries until the failure clears, without a limit, if no other replica can apply the entries', async () => {
  const seen = copy(100);
  await vi.advanceTimersByTimeAsync(99_000);
  expect(seen).toMatchObject({ outcome: null, obstacle: full });
  await vi.advanceTimersByTimeAsync(1000);
  expect(seen).toMatchObject({ outcome: { ok: true, value: 'applied' }, obstacle: null });
  expect(warned).toHaveBeenCalledOnce();
});

it('stops after a few attempts if another replica has applied the entries', async () => {
  const seen = copy(100, { isAlone: false });
  await vi.advanceTimersByTimeAsync(1000);
  expect(seen.obstacle).toBeNull();
  await vi.advanceTimersByTimeAsync(10_000);
  expect(seen).toMatchObject({ attempts: 3, outcome: { ok: false, error: full } });
});

it('keeps retrying while it lacks disk space, also when another replica has applied the entries', async () => {
  const seen = copy(100, { isAlone: false, isShortage: true });
  await vi.advanceTimersByTimeAsync(100_000);
  expect(seen).toMatchObject({ outcome: { ok: true, value: 'applied' }, obstacle: null });
});

it('stops retrying when its database closes', async () => {
  expect(copy(1, { mayPass: false }).outcome).toMatchObject({ ok: false });
  const seen = copy(100);
  await vi.advanceTimersByTimeAsync(5000);
  seen.mayPass = false;
  await vi.advanceTimersByTimeAsync(5000);
  expect(seen).toMatchObject({ attempts: 6, outcome: { ok: false, error: full } });
});
