import { type Priority, Ticket } from '@cluster/core/support';
import { ManualClock, rejection } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { Deadline } from '../../../src/base/deadline.ts';
import { WriteQueue } from '../../../src/data/queries/writes/write-queue.ts';
import { FakeLog } from '../../fakes.ts';

/** A log that commits each write immediately, and a database that takes `applyMs` to apply it. */
function openLine(applyMs: number) {
  const clock = new ManualClock();
  const log = new FakeLog();
  log.state = { ...log.state, commitIndex: 0, appliedIndex: 0 };
  const line = new WriteQueue(clock, log);
  const done: string[] = [];
  const priorities: Priority[] = [];
  let freeMs = 0;
  const write = (client: string, timeoutMs = 60_000, priority: Priority = 'Normal'): Promise<void> =>
    line.run(client, new Deadline(clock, timeoutMs, new Ticket(clock, priority)), async () => {
      log.state = { ...log.state, commitIndex: log.state.commitIndex + 1 };
      freeMs = Math.max(freeMs, clock.nowMs()) + applyMs;
      await new Promise<void>((resolve) => clock.setTimer(freeMs - clock.nowMs(), resolve));
      log.state = { ...log.state, appliedIndex: log.state.appliedIndex + 1 };
      done.push(client);
      priorities.push(priority);
    });
  return { clock, write, done, priorities };
}

it("a client with many long writes does not block another client's write", async () => {
  const { clock, write, done } = openLine(100);
  for (let i = 0; i < 100; i++) void write('client/greedy');
  await clock.advance(3000);
  const before = done.length;
  void write('client/other');
  await clock.advance(500);
  const place = done.indexOf('client/other') - before;
  expect(place).toBeGreaterThanOrEqual(0);
  // Some seventy writes were waiting before it.
  expect(place).toBeLessThan(6);
});

it('short writes do not wait for one another', async () => {
  const { clock, write, done } = openLine(0.1);
  const all = Promise.all(Array.from({ length: 100 }, () => write('client/web')));
  await clock.advance(11);
  await all;
  expect(done).toHaveLength(100);
});

it('a write that times out in the queue never starts, and costs no other write its turn', async () => {
  const { clock, write, done } = openLine(100);
  for (let i = 0; i < 9; i++) void write('client/greedy');
  const late = rejection(write('client/other', 10));
  await clock.advance(2000);
  expect(await late).toMatchObject({ code: 'MANAGER_QUERY_TIMEOUT', retry: 'safe' });
  expect(done).toHaveLength(9);
});

it('Critical writes gain nothing over those of another client, and leave Low ones of their own a share', async () => {
  const { clock, write, done, priorities } = openLine(100);
  for (let i = 0; i < 200; i++) void write('client/loud', 60_000, 'Critical');
  for (let i = 0; i < 20; i++) void write('client/loud', 60_000, 'Low');
  for (let i = 0; i < 200; i++) void write('client/quiet');
  await clock.advance(45_000);
  expect(done.slice(20, 180).filter((client) => client === 'client/quiet').length).toBe(80);
  expect(priorities.slice(20, 180).filter((priority) => priority === 'Low').length).toBe(5);
});
