/** Limits that the databases of one client share, while one of them responds to nothing. */
import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { SharedSemaphore } from '../../../src/base/semaphore.ts';
import { Deadline } from '../../../src/base/deadline.ts';
import { RowStreams } from '../../../src/data/queries/reads/row-streams.ts';

const peer = { from: 'client/web', role: 'client', signal: new AbortController().signal } as const;

const clock = new ManualClock();

it('the reads of one database take half of the permits, and its waiter gets one that another database frees', async () => {
  const semaphore = new SharedSemaphore(clock, 8);
  const [lost, healthy] = [semaphore.newUser(), semaphore.newUser()];
  let taken = 0;
  while (lost.takeNow() !== null) taken++;
  expect([taken, healthy.takeNow(), healthy.takeNow(), healthy.takeNow()]).toEqual([4, true, true, null]);
  const waiting = healthy.wait(new Deadline(clock, 1000, undefined), 'MANAGER_QUERY_TIMEOUT');
  for (let i = 0; i < taken; i++) lost.release();
  expect(await waiting).toBe(true);
});

it('one database may take all common permits, and leaves the reserve to the others', () => {
  const semaphore = new SharedSemaphore(clock, 12, 8);
  const taken = [semaphore.newUser(), semaphore.newUser()].map((user) => {
    let count = 0;
    while (user.takeNow() !== null) count++;
    return count;
  });
  expect(taken).toEqual([8, 2]);
});

it('result streams that wait for one shard leave one for another', async () => {
  const streams = new RowStreams(clock, 'n', async function* (_request, { group }) {
    if (group === 3) await new Promise(() => undefined);
    yield [1];
  });
  const request = { sql: 'SELECT', params: [], timeoutMs: 1000 };
  const open = (group: number) => streams.answer(request, { peer, sender: 'client/app', group });
  for (let i = 0; i < 40; i++) void open(3);
  expect((await open(3)).failure?.code).toBe('MANAGER_OVERLOADED');
  expect((await open(4)).rows).toEqual([[1]]);
});
