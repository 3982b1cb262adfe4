import { failure, CountingClock } from '@cluster/sim/testing';
import { expect, test } from 'vitest';
import type { Ask } from '../src/store/member-store.ts';
import { leaseTimings } from '../src/timings.ts';
import { Waker } from '../src/waker.ts';
import { TestCluster } from './cluster.ts';

test('a node that has missed the start of coordination reads the control store once it can be reached', async () => {
  const cluster = new TestCluster();
  const [a, b] = [cluster.add('a'), cluster.add('b')];
  cluster.broken.add('a b');
  a.records.start();
  await cluster.clock.advance(300_000);
  expect(b.isInUse).toBe(false);
  cluster.broken.clear();
  await cluster.clock.advance(17_000);
  expect(b.records.isKnown).toBe(true);
});

function failingWaker(retry: 'safe' | 'useless', alive: readonly string[]) {
  const clock = new CountingClock();
  const sent: string[] = [];
  const ask: Ask = (to, _question, _timeoutMs, done) => {
    sent.push(to);
    done({ ok: false, error: failure('FAILED', retry) });
  };
  return { clock, sent, waker: new Waker({ clock, timings: leaseTimings(), ask, others: () => alive }) };
}

test.each([
  ['refuses the message', 'useless', ['b']],
  ['is gone', 'safe', []],
] as const)('there is no retry for a node that %s', async (_what, retry, alive) => {
  const { clock, sent, waker } = failingWaker(retry, alive);
  waker.wake('b');
  await clock.advance(300_000);
  expect([sent, clock.waiting.size]).toEqual([['b'], 0]);
});

test('a node whose connection has preceded its gossip gets the retry', async () => {
  const alive: string[] = [];
  const { clock, sent, waker } = failingWaker('safe', alive);
  waker.wake('b');
  await clock.advance(10_000);
  alive.push('b');
  await clock.advance(6000);
  expect(sent).toEqual(['b', 'b']);
});

test('repeated connections share one retry, which stop() ends', () => {
  const { clock, waker } = failingWaker('safe', ['b']);
  for (let connections = 0; connections < 3; connections++) waker.wake('b');
  expect(clock.waiting.size).toBe(1);
  waker.stop();
  expect(clock.waiting.size).toBe(0);
});
