import { type Done, Prng } from '@cluster/core';
import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { transactionsError } from '../src/errors.ts';
import { type WriteGrant, WriteQueue } from '../src/write-queue/write-queue.ts';

/** A queue whose lock requests the test answers. Locks are numbered from 1. */
function queueOf(waitMaxMs = 30_000) {
  const clock = new ManualClock();
  const requests: Done<number>[] = [];
  const events: string[] = [];
  const grants = new Map<string, WriteGrant<number>>();
  let locks = 0;
  const queue = new WriteQueue<number>({
    nodeId: 'n1',
    clock,
    waitMaxMs,
    acquire: (done) => void requests.push(done),
    release: (lock) => void events.push(`release ${lock}`),
  });
  return {
    clock,
    requests,
    queue,
    /** What has happened since the last call. */
    events: () => events.splice(0),
    grant: (name: string) => grants.get(name) as WriteGrant<number>,
    commit: (name: string) => {
      grants.get(name)?.executed();
      grants.get(name)?.commit(() => void events.push(`${name} proposes`));
    },
    lock: () => requests.shift()?.({ ok: true, value: ++locks }),
    enter: (name: string, client = '', kind = '') =>
      queue.enter(client, kind, (outcome) => {
        if (outcome.ok) grants.set(name, outcome.value);
        events.push(
          outcome.ok ? `${name} runs under ${outcome.value.lock}` : `${name} ${outcome.error.code}`,
        );
      }),
  };
}

it('runs one transaction at a time under one lock, overlaps their commits, and releases the lock after the last', () => {
  const { enter, events, grant, lock, requests } = queueOf();
  for (const name of 'ab') enter(name);
  expect([events(), requests.length]).toEqual([[], 1]);
  lock();
  expect(events()).toEqual(['a runs under 1']);
  grant('a').executed();
  expect(events()).toEqual(['b runs under 1']);
  grant('b').end();
  expect(events()).toEqual([]);
  grant('a').end();
  expect([events(), requests.length]).toEqual([['release 1'], 0]);
});

it('proposes commits together while more transactions are queued, and a single one immediately', () => {
  const { commit, enter, events, lock } = queueOf();
  for (const name of 'abcdefg') enter(name);
  lock();
  const proposedBy = (name: string): string => {
    commit(name);
    return events()
      .flatMap((event) => /^(\w) proposes/.exec(event)?.[1] ?? [])
      .join('');
  };
  expect(Array.from('abcdefg', proposedBy)).toEqual(['', '', 'abc', '', 'de', 'f', 'g']);
});

it('a slow transaction delays the commit before it by 25 ms at most', async () => {
  const { clock, commit, enter, events, lock } = queueOf();
  for (const name of 'abcd') enter(name);
  lock();
  commit('a');
  await clock.advance(24);
  expect(events()).toEqual(['a runs under 1', 'b runs under 1']);
  await clock.advance(1);
  expect(events()).toEqual(['a proposes']);
});

it.each(['its time slice', 'a conflict'])('gives other writers the lock after %s', async (reason) => {
  const { clock, enter, events, grant, lock } = queueOf();
  for (const name of 'abc') enter(name);
  lock();
  grant('a').executed();
  if (reason === 'its time slice') await clock.advance(100);
  grant('a').end(reason === 'a conflict' ? 'conflict' : undefined);
  grant('b').executed();
  expect(events()).toEqual(['a runs under 1', 'b runs under 1']);
  grant('b').end();
  lock();
  expect(events()).toEqual(['release 1', 'c runs under 2']);
});

it('takes the lock from a transaction that idles for two seconds, and ignores its later calls', async () => {
  const { clock, enter, events, grant, lock } = queueOf();
  for (const name of 'abc') enter(name);
  lock();
  await clock.advance(1999);
  expect(events()).toEqual(['a runs under 1']);
  await clock.advance(1);
  lock();
  grant('a').end('conflict');
  expect(events()).toEqual(['release 1', 'b runs under 2']);
  grant('b').end();
  expect(events()).toEqual(['c runs under 2']);
});

it('keeps an uncontended lock for half a second after each commit, and gives the next transaction two seconds', async () => {
  const { clock, enter, events, grant, lock } = queueOf();
  enter('a');
  lock();
  grant('a').end('committed');
  await clock.advance(499);
  enter('b');
  await clock.advance(1999);
  grant('b').end('committed');
  await clock.advance(499);
  expect(events()).toEqual(['a runs under 1', 'b runs under 1']);
  await clock.advance(1);
  expect(events()).toEqual(['release 1']);
});

it('releases a kept lock for another writer, and then keeps none for a pause that doubles', async () => {
  const { clock, enter, events, grant, lock, queue } = queueOf();
  const isKeptAfter = async (waitMs: number): Promise<boolean> => {
    await clock.advance(waitMs);
    enter('a');
    lock();
    grant('a').end('committed');
    const isKept = events().length === 1;
    queue.contended();
    expect(events()).toHaveLength(Number(isKept));
    return isKept;
  };
  const kept = [];
  for (const waitMs of [0, 249, 1, 499, 1]) kept.push(await isKeptAfter(waitMs));
  expect(kept).toEqual([true, false, true, false, true]);
});

it.each(['a rollback', 'a waiting writer', 'its loss'])('does not keep the lock after %s', (reason) => {
  const { enter, events, grant, lock, queue } = queueOf();
  enter('a');
  lock();
  if (reason === 'a waiting writer') queue.contended();
  if (reason === 'its loss') queue.lost(1);
  grant('a').end(reason === 'a rollback' ? undefined : 'committed');
  expect(events()).toEqual(['a runs under 1', 'release 1']);
});

it('serves clients round-robin, and starts another kind only when no commit is in flight', () => {
  const { enter, events, grant, lock } = queueOf();
  enter('a1', 'a');
  enter('a2', 'a');
  enter('b1', 'b', 'other');
  lock();
  grant('a1').executed();
  expect(events()).toEqual(['a1 runs under 1']);
  grant('a1').end();
  expect(events()).toEqual(['b1 runs under 1']);
});

it('fails one transaction for each failed lock request, and one that has waited too long', async () => {
  const { clock, enter, events, lock, requests } = queueOf(500);
  for (const name of 'ab') enter(name);
  requests.shift()?.({ ok: false, error: transactionsError('MANAGER_LIFE_LOST', 'No lease.') });
  expect([events(), requests.length]).toEqual([['a MANAGER_LIFE_LOST'], 1]);
  await clock.advance(500);
  lock();
  expect(events()).toEqual(['b MANAGER_DATA_HELD', 'release 1']);
});

it('in any order of events, admits every transaction once, and holds at most one lock', async () => {
  for (let seed = 1; seed <= 25; seed++) {
    const prng = Prng.fromSeed(seed);
    const { clock, enter, events, grant, lock, requests } = queueOf(1e9);
    const [active, admitted] = [new Set<string>(), [] as string[]];
    let [entered, held, heldMax] = [0, 0, 0];
    for (let step = 0; step < 1200; step++) {
      const name = prng.pick([...active]);
      const choice = prng.below(5);
      if (choice === 0 && step < 200) enter(`t${entered++}`, `${prng.below(3)}`, `${prng.below(2)}`);
      if (choice === 1 && requests.length > 0) {
        heldMax = Math.max(heldMax, ++held);
        lock();
      }
      if (choice === 2) await clock.advance(prng.chance(0.05) ? 2000 : 30);
      if (choice === 3 && name !== undefined) grant(name).executed();
      if (choice === 4 && name !== undefined && active.delete(name))
        grant(name).end(prng.chance(0.2) ? 'conflict' : undefined);
      for (const [first = ''] of events().map((event) => event.split(' '))) {
        if (first === 'release') held--;
        else if (admitted.push(first) > 0) active.add(first);
      }
    }
    expect([new Set(admitted).size, admitted.length, held, heldMax]).toEqual([entered, entered, 0, 1]);
  }
});
