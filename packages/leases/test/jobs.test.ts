import { AsyncLocalStorage } from 'node:async_hooks';
import { rejection } from '@cluster/sim/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Leases, SingletonRun } from '../src/index.ts';
import { TestCluster } from './cluster.ts';

function setUp({ commitMs = 0 } = {}) {
  const cluster = new TestCluster();
  const logged: string[] = [];
  const logger = { log: (level: string, message: string) => void logged.push(`${level} ${message}`) };
  const [a, b, c] = ['a', 'b', 'c'].map((name) => cluster.add(name, { logger, commitMs }).leases) as [
    Leases,
    Leases,
    Leases,
  ];
  onTestFinished(() => {
    for (const name of ['a', 'b', 'c']) cluster.kill(name);
  });
  const within = async <T>(ms: number, call: Promise<T>): Promise<T> =>
    (await Promise.all([call, cluster.clock.advance(ms)]))[0];
  const keys = (): number => cluster.store.records.read(['once/']).entries.length;
  return { cluster, clock: cluster.clock, a, b, c, within, keys, logged };
}

function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open!: () => void;
  const opened = new Promise<void>((resolve) => void (open = resolve));
  return { opened, open };
}

describe('singleton', () => {
  it('keeps the lock after the job returns, aborts the job when the lock is lost, and campaigns again', async () => {
    const { cluster, clock, b, c } = setUp();
    const runs: (SingletonRun & { readonly node: string })[] = [];
    const stopC = new AbortController();
    void b.singleton('job', (run) => runs.push({ ...run, node: 'b' }));
    await clock.advance(1000);
    const atC = c.singleton('job', (run) => runs.push({ ...run, node: 'c' }), { signal: stopC.signal });
    await clock.advance(10_000);
    expect(runs).toMatchObject([{ node: 'b', signal: { aborted: false } }]);
    cluster.cut.add('b');
    await clock.advance(15_000);
    expect(runs[0]?.signal.reason).toMatchObject({ code: 'MANAGER_LEASE_LOST' });
    cluster.cut.clear();
    stopC.abort();
    await Promise.all([atC, clock.advance(10_000)]);
    expect(runs.map(({ node, signal, isHeld }) => [node, signal.aborted, isHeld()])).toEqual([
      ['b', true, false],
      ['c', true, false],
      ['b', false, true],
    ]);
    expect(runs[2]?.fencingToken).toBeGreaterThan(runs[1]?.fencingToken as number);
  });

  it('logs an error of the job, and passes the lock on', async () => {
    const { clock, b, c, logged } = setUp();
    const signals: AbortSignal[] = [];
    void b.singleton('job', ({ signal }) => {
      signals.push(signal);
      throw new Error('bug');
    });
    await clock.advance(500);
    void c.singleton('job', ({ signal }) => signals.push(signal));
    await clock.advance(10_000);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
    expect(logged).toContain('error singleton job threw');
  });

  it('holds the lock during a leave until the job has settled', async () => {
    const { clock, b, c, within, logged } = setUp();
    const { opened, open } = gate();
    const ended = b.singleton('job', ({ signal }) => opened.then(() => signal.throwIfAborted()));
    await clock.advance(1000);
    const drained = b.drain(5000);
    expect(await within(1000, c.holder('job'))).toMatchObject({ nodeId: 'b' });
    open();
    await within(100, Promise.all([drained, ended]));
    expect(await within(100, c.holder('job'))).toBeNull();
    expect(logged).not.toContain('error singleton job threw');
    expect(await rejection(b.singleton('job', () => 1))).toMatchObject({ code: 'MANAGER_STOPPED' });
  });

  it('ends when the node stops, whether it runs or waits', async () => {
    const { cluster, clock, b } = setUp();
    const signals: AbortSignal[] = [];
    const calls = [1, 2].map(() => b.singleton('job', ({ signal }) => signals.push(signal)));
    await clock.advance(1000);
    cluster.kill('b');
    await Promise.all(calls);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
  });
});

describe('once', () => {
  it('runs one of the concurrent and later callers, in the async context of that caller', async () => {
    const { a, b, c, within } = setUp({ commitMs: 5 });
    const context = new AsyncLocalStorage<number>();
    const calls = [a, a, b].map((node, i) =>
      context.run(i, () => node.once('job', new Date(0), () => context.getStore())),
    );
    expect(await within(150, Promise.all(calls))).toEqual([
      { ran: true, value: 0 },
      { ran: false },
      { ran: false },
    ]);
    expect(
      await within(
        150,
        c.once('job', '1970-01-01T00:00:00.000Z', () => 3),
      ),
    ).toEqual({ ran: false });
  });

  it('keeps names and keys apart, up to their longest', async () => {
    const { a, within } = setUp();
    const pairs = [
      ['a/b', 'c'],
      ['a', 'b/c'],
      ['a', 'b/'],
      ['a', 'b'],
      ['€'.repeat(128), '€'.repeat(40)],
    ] as const;
    for (const [name, key] of pairs)
      expect(
        await within(
          10,
          a.once(name, key, () => 1),
        ),
      ).toMatchObject({ ran: true });
  });

  it('does not run a job again that threw, or whose node died', async () => {
    const { cluster, clock, a, b, within } = setUp();
    const error = new Error('bug');
    expect(await within(10, rejection(b.once('job', 1, () => Promise.reject(error))))).toBe(error);
    const dying = b.once(
      'job',
      2,
      ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve)),
    );
    await clock.advance(10);
    cluster.kill('b');
    await within(20_000, dying);
    for (const key of [1, 2])
      expect(
        await within(
          10,
          a.once('job', key, () => 1),
        ),
      ).toEqual({ ran: false });
  });

  it('remembers a key for rememberMs, and then removes it', async () => {
    const { clock, a, b, within, keys } = setUp();
    await within(
      10,
      Promise.all(
        Array.from({ length: 150 }, (_, key) => a.once('job', key, () => 1, { rememberMs: 150_000 })),
      ),
    );
    await clock.advance(149_000);
    expect([
      keys(),
      await within(
        10,
        b.once('job', 0, () => 1),
      ),
    ]).toEqual([150, { ran: false }]);
    await clock.advance(40_000);
    expect([
      keys(),
      await within(
        10,
        b.once('job', 0, () => 1),
      ),
    ]).toEqual([0, { ran: true, value: 1 }]);
  });

  it('remembers a key for a minute although the wall clock jumps a year ahead', async () => {
    const { cluster, clock, a, within, keys } = setUp();
    await within(
      59_000,
      a.once('job', 1, () => 1),
    );
    await within(
      10,
      a.once('job', 2, () => 1),
    );
    cluster.wallAheadMs = 365 * 86_400_000;
    await clock.advance(900);
    expect(keys()).toBe(2);
    await clock.advance(59_000);
    expect(cluster.store.records.read(['once/']).entries).toMatchObject([{ key: 'once/job/2.' }]);
  });

  it('waits for the control store, until its timeout or signal', async () => {
    const { cluster, b, within } = setUp();
    cluster.away.add('b');
    const controller = new AbortController();
    const waiting = b.once('job', 1, () => 'late');
    const failures = [{ timeoutMs: 500 }, { signal: controller.signal }].map((options) =>
      rejection(b.once('job', 2, () => 1, options)),
    );
    controller.abort();
    expect(await within(1000, Promise.all(failures))).toMatchObject([
      { code: 'MANAGER_LEASE_TIMEOUT' },
      { code: 'MANAGER_ABORTED' },
    ]);
    cluster.away.clear();
    expect(await within(1000, waiting)).toEqual({ ran: true, value: 'late' });
  });

  it('does not run a job after a suspend in which its key may have expired', async () => {
    const { cluster, b, within } = setUp({ commitMs: 5 });
    const failure = rejection(b.once('job', 1, () => 1));
    cluster.wallAheadMs = 3_600_000;
    expect(await within(10, failure)).toMatchObject({ code: 'MANAGER_LEASE_TIMEOUT' });
  });

  it('runs a job that it wins during a leave, and aborts it only when the leave stops waiting', async () => {
    const { clock, b } = setUp({ commitMs: 50 });
    const signals: AbortSignal[] = [];
    void b.once('job', 1, ({ signal }) => (signals.push(signal), gate().opened));
    const drained = b.drain(5000);
    await clock.advance(4900);
    expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
    await Promise.all([drained, clock.advance(100)]);
    expect(signals[0]?.aborted).toBe(true);
  });

  it.each([undefined, null, '', Number.NaN, new Date(Number.NaN), 'x'.repeat(121), '\uD800', {}])(
    'rejects the key %j',
    async (key) => {
      expect(await rejection(setUp().a.once('job', key as never, () => 1))).toMatchObject({
        code: 'MANAGER_ARGUMENT_INVALID',
      });
    },
  );
});
