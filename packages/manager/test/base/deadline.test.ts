import { failure, ManualClock, rejection, settle } from '@cluster/sim/testing';
import { expect, test } from 'vitest';
import { Deadline } from '../../src/base/deadline.ts';

test('work that fails after the call was aborted causes no unhandled rejection', async () => {
  const unhandled: unknown[] = [];
  const note = (error: unknown): void => void unhandled.push(error);
  process.on('unhandledRejection', note);
  try {
    const deadline = new Deadline(new ManualClock(), 1000, AbortSignal.abort());
    let fail = (_error: unknown): void => undefined;
    const work = new Promise<void>((_resolve, reject) => (fail = reject));
    expect(await rejection(deadline.limit(work, 'MANAGER_QUERY_TIMEOUT'))).toMatchObject({
      code: 'MANAGER_ABORTED',
    });
    fail(failure('RAFT_NO_LEADER', 'safe'));
    await settle();
    await new Promise((done) => setImmediate(done));
    expect(unhandled).toEqual([]);
  } finally {
    process.off('unhandledRejection', note);
  }
});

test('an already expired call reports that nothing changed, and one that times out reports the outcome of its last attempt', () => {
  const clock = new ManualClock();
  const told = (check: () => void): unknown => {
    try {
      check();
    } catch (error) {
      return error;
    }
    return 'nothing';
  };
  expect(told(() => new Deadline(clock, 0, undefined).checkFirst('MANAGER_QUERY_TIMEOUT'))).toMatchObject({
    advice: 'The call had not started. Retry it with a longer timeout.',
    retry: 'safe',
  });
  const late = new Deadline(clock, 0, undefined);
  const timeout = told(() => late.check('MANAGER_QUERY_TIMEOUT'));
  expect(told(() => late.check('MANAGER_QUERY_TIMEOUT', timeout))).toMatchObject({
    message: 'The call timed out.',
  });
  expect(told(() => late.check('MANAGER_QUERY_TIMEOUT', new Error('no leader')))).toMatchObject({
    message: 'The call timed out. Last error: no leader',
  });
});

test('a lazy signal is created when the call first waits, and takes effect from then on', async () => {
  let made = 0;
  const first = new Deadline(new ManualClock(), 1000, () => (made++, AbortSignal.abort()));
  const deadline = first.ofRead();
  deadline.check('MANAGER_QUERY_TIMEOUT');
  expect(made).toBe(0);
  await deadline.sleep(500);
  expect(() => deadline.check('MANAGER_QUERY_TIMEOUT')).toThrow(
    expect.objectContaining({ code: 'MANAGER_ABORTED' }),
  );
  expect(made).toBe(1);
});
