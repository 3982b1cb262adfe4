import { toPromise } from '@cluster/core/support';
import { encode, failure, ManualClock, rejection } from '@cluster/sim/testing';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it, vi } from 'vitest';
import { Deadline } from '../../../src/base/deadline.ts';
import type { LogPort } from '../../../src/replication/ports.ts';
import { Proposer } from '../../../src/replication/proposals/proposer.ts';
import { Shard } from '../../../src/replication/shard.ts';
import { LocalLogs } from '../../../src/topology/bootstrap/local-logs.ts';
import { FakeLog } from '../../fakes.ts';

const session = { clientId: 100, sequence: 1 };
const timeoutMs = 1000;

/** A log behind a closed gate, which opens after `waitMs`. */
function setUp(waitMs: number) {
  const [clock, inner] = [new ManualClock(), new FakeLog()];
  const logs = new LocalLogs({ nodeId: 'a', clock, admission: 'isolated', isReplaying: false } as never);
  logs.slotOf(0).follow(inner);
  clock.setTimer(waitMs, () => logs.admit('open'));
  const log = logs.slotOf(0).component;
  const proposer = new Proposer({ clock, log, attemptTimeoutMs: 1000, self: 'node/a' });
  return { clock, inner: inner as LogPort, log, proposer };
}

const calls = {
  propose: (log) => log.propose(encode('a'), { session, timeoutMs }),
  submit: (log) => toPromise((done) => log.submit(encode('a'), { session, timeoutMs }, done)),
  openSession: (log) => log.openSession({ owner: 'a', timeoutMs }),
  changeMembers: (log) => log.changeMembers([], { timeoutMs }),
  releaseResults: (log) => log.releaseResults(session, { owner: 'a', timeoutMs }),
} satisfies Record<string, (log: LogPort) => Promise<unknown>>;

it.each(Object.keys(calls) as (keyof typeof calls)[])(
  '%s passes on only the time that is left after its wait at the gate',
  async (name) => {
    const { clock, inner, log } = setUp(700);
    const spy = vi.spyOn(inner, name === 'submit' ? 'propose' : name);
    await Promise.all([calls[name](log), clock.advance(700)]);
    expect(spy.mock.calls[0]?.at(-1)).toMatchObject({ timeoutMs: 300 });
  },
);

it('a call without a timeout keeps the default of the log', async () => {
  const { clock, inner, log } = setUp(700);
  const spy = vi.spyOn(inner, 'openSession');
  await Promise.all([log.openSession({ owner: 'a' }), clock.advance(700)]);
  expect(spy.mock.calls).toEqual([[{ owner: 'a' }]]);
});

it.each([700, timeoutMs])(
  'a write that waits %i ms at the gate and finds no leader ends on time, and is safe to retry',
  async (waitMs) => {
    const { clock, inner, proposer } = setUp(waitMs);
    inner.propose = (_command, options) =>
      new Promise((_resolve, reject) => {
        clock.setTimer(options.timeoutMs, () => reject(failure('RAFT_NO_LEADER', 'safe')));
      });
    const write = proposer.proposeAs(encode('a'), session, new Deadline(clock, timeoutMs, undefined));
    const ended = rejection(write).then((error) => ({ error, atMs: clock.nowMs() }));
    await clock.advance(3 * timeoutMs);
    const { error, atMs } = await ended;
    expect(error).toMatchObject({ code: 'MANAGER_QUERY_TIMEOUT', retry: 'safe', stateChanged: false });
    expect(atMs).toBeLessThanOrEqual(timeoutMs + 1);
  },
);

it("a participant's barrier passes on only the time that is left after its wait at the gate", async () => {
  const { clock, inner, log, proposer } = setUp(700);
  const [barrier, verified] = [vi.spyOn(inner, 'barrier'), vi.fn<() => undefined>()];
  const participant = new Shard({ name: 'main', group: 0, database: new KvDatabase(), clock }).participant(
    () => ({ log, proposer, verified }),
    { callTimeoutMs: timeoutMs, decisionTimeoutMs: timeoutMs },
  );
  await Promise.all([toPromise((done) => participant.inDoubt(done)), clock.advance(700)]);
  expect([...barrier.mock.calls, ...verified.mock.calls]).toEqual([
    [{ timeoutMs: 300 }],
    [{ timeoutMs: 300 }],
  ]);
});
