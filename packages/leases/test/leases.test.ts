import type { ClusterError } from '@cluster/core';
import { settle } from '@cluster/sim/testing';
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { Coordination } from '../src/coordination.ts';
import type { HeldLease, Leases } from '../src/locks/leases.ts';
import { nodeLeaseRecord } from '../src/store/keys.ts';
import { TestCluster } from './cluster.ts';

const clusters: { readonly stop: () => void }[] = [];
afterEach(() => {
  for (const { stop } of clusters.splice(0)) stop();
});

/** Nodes whose first one is the lease controller, with leases by name at each. */
function nodesWithLeases(...names: string[]) {
  const cluster = new TestCluster();
  for (const name of names) cluster.add(name);
  clusters.push({
    stop: () => {
      for (const name of names) cluster.kill(name);
    },
  });
  const at = (name: string): Leases => (cluster.nodes.get(name) as Coordination).leases;
  /** What the call comes to within this time. Null: it still waits. */
  const within = async <T>(ms: number, call: Promise<T>): Promise<T | null> => {
    let result: { readonly value: T } | { readonly error: unknown } | null = null;
    call.then(
      (value) => (result = { value }),
      (error: unknown) => (result = { error }),
    );
    await cluster.clock.advance(ms);
    const outcome = result as { readonly value: T } | { readonly error: unknown } | null;
    if (outcome === null) return null;
    if ('error' in outcome) throw outcome.error;
    return outcome.value;
  };
  const held = async (call: Promise<HeldLease | null>, ms = 1000): Promise<HeldLease> => {
    const lease = await within(ms, call);
    if (lease === null) throw new Error('the name is not held');
    return lease;
  };
  const claims = (): string[] =>
    cluster.store.records.read(['lease/']).entries.map(({ key }) => key.slice(0, key.lastIndexOf('/')));
  return { cluster, at, within, held, claims };
}

describe('many locks', () => {
  it('are granted to hundreds of waiters in order, without a read of the queue for each', async () => {
    const { cluster, at, held } = nodesWithLeases('a', 'b');
    await (await held(at('b').acquire('warm-up'))).release();
    const first = await held(at('a').acquire('hot'));
    const order: number[] = [];
    for (let i = 0; i < 300; i++)
      void at(i % 2 === 0 ? 'a' : 'b')
        .acquire('hot')
        .then((lock) => (order.push(i), lock.release()));
    await cluster.clock.advance(100);
    const read = vi.spyOn(cluster.store.records, 'read');
    void first.release();
    while (order.length < 300 && cluster.clock.nowMs() < 60_000) await cluster.clock.advance(10);
    expect(order).toEqual(Array.from({ length: 300 }, (_, i) => i));
    expect(read.mock.calls.filter(([spans]) => spans.includes('lease/hot/'))).toEqual([]);
  });

  it('reach the control store a part at a time', async () => {
    const cluster = new TestCluster();
    const { leases } = cluster.add('a', { commitMs: 10, readMs: 10 });
    clusters.push({ stop: () => cluster.kill('a') });
    const job = leases.acquire('job');
    await cluster.clock.advance(1000);
    const locks = Array.from({ length: 1000 }, (_, i) => leases.acquire(`lock-${i}`));
    expect(cluster.store.records.read(['lease/']).entries).toHaveLength(1 + 128);
    await cluster.clock.advance(1000);
    expect((await Promise.all([job, ...locks])).every((lock) => lock.isHeld())).toBe(true);
  });
});

describe('leases by name', () => {
  it('cause no work for the lease controller', async () => {
    const { cluster, at, held, within } = nodesWithLeases('a', 'b');
    let passes = 0;
    cluster.nodes.get('a')?.addReconciler({
      step: 'load',
      reconcile: (_, done) => {
        passes++;
        done({ ok: true, value: { left: new Set() } });
      },
    });
    await held(at('b').acquire('first'));
    const before = passes;
    await within(100, (await held(at('b').acquire('second'))).release());
    expect(before).toBeGreaterThan(0);
    expect(passes).toBe(before);
  });

  it('a name has one holder at a time, in the order in which callers asked, and a higher fence for each', async () => {
    const { at, held, within, claims } = nodesWithLeases('a', 'b', 'c');
    const first = await held(at('b').acquire('report'));
    const second = at('c').acquire('report');
    expect(await within(1000, second)).toBeNull();
    const third = at('b').acquire('report');
    expect(await within(1000, third)).toBeNull();
    expect(await within(100, at('a').holder('report'))).toEqual({
      nodeId: 'b',
      fence: first.fence,
      waiting: 2,
    });
    await within(100, first.release());
    expect([first.isHeld(), first.signal.aborted]).toEqual([false, false]);
    const next = await held(second);
    expect(await within(1000, third)).toBeNull();
    await within(100, next.release());
    const last = await held(third);
    expect(next.fence).toBeGreaterThan(first.fence);
    expect(last.fence).toBeGreaterThan(next.fence);
    await within(100, last.release());
    expect(claims()).toEqual([]);
  });

  it('a name goes to the next caller when the node of its holder is gone, after the holder has stopped counting on it', async () => {
    const { cluster, at, held, within } = nodesWithLeases('a', 'b', 'c');
    const lease = await held(at('b').acquire('report'));
    const next = at('c').acquire('report');
    expect(await within(2000, next)).toBeNull();
    // Its heartbeats are no longer answered, and it is cut off from the control store.
    cluster.cut.add('b');
    cluster.away.add('b');
    let heldMs = 0;
    for (let ms = 0; ms < 8000 && !lease.signal.aborted; ms += 100) {
      if (lease.isHeld()) heldMs = ms;
      expect(await within(100, next)).toBeNull();
    }
    expect(await within(100, next)).toBeNull();
    expect(heldMs).toBeGreaterThan(2000);
    expect((lease.signal.reason as ClusterError).code).toBe('MANAGER_LEASE_LOST');
    expect((await held(next, 3000)).fence).toBeGreaterThan(lease.fence);
    expect(lease.isHeld()).toBe(false);
  });

  it('a name leaves nothing behind at a node that is gone, though nobody asks for it again', async () => {
    const { cluster, at, held, claims } = nodesWithLeases('a', 'b');
    await held(at('b').acquire('report'));
    await held(at('a').acquire('other'));
    cluster.kill('b');
    await cluster.clock.advance(8000);
    expect(claims()).toEqual(['lease/other']);
  });

  it('a name is lost by a process that was suspended, as soon as the process asks', async () => {
    const { cluster, at, held } = nodesWithLeases('a', 'b');
    const lease = await held(at('b').acquire('report'));
    cluster.wallAheadMs += 60_000;
    expect(lease.isHeld()).toBe(false);
    expect(lease.signal.aborted).toBe(true);
  });

  it('says when the records did not answer, and not that others hold the name', async () => {
    const { cluster, at, within } = nodesWithLeases('a', 'b');
    cluster.cut.add('b');
    cluster.away.add('b');
    await expect(within(600, at('b').acquire('report', { timeoutMs: 500 }))).rejects.toMatchObject({
      code: 'MANAGER_LEASE_TIMEOUT',
      message: 'Could not request lock report: the control store did not respond within 500 ms.',
    });
  });

  it('a name is not waited for by a caller that has given up, and that leaves the line', async () => {
    const { at, held, within, claims } = nodesWithLeases('a', 'b', 'c');
    const lease = await held(at('a').acquire('report'));
    const stop = new AbortController();
    const givenUp = at('b').acquire('report', { signal: stop.signal });
    const late = at('b').acquire('report', { timeoutMs: 500 });
    const next = at('c').acquire('report');
    await expect(within(600, late)).rejects.toMatchObject({
      code: 'MANAGER_LEASE_TIMEOUT',
      message: 'Timed out after 500 ms waiting for lock report.',
    });
    stop.abort();
    await expect(within(100, givenUp)).rejects.toMatchObject({ code: 'MANAGER_ABORTED' });
    expect(claims()).toHaveLength(2);
    await within(100, lease.release());
    expect((await held(next)).isHeld()).toBe(true);
  });

  it('a name is refused to tryAcquire while somebody holds it, also within one process', async () => {
    const { at, held, within, claims } = nodesWithLeases('a', 'b');
    const lease = await held(at('a').tryAcquire('report'));
    expect(await within(500, at('a').tryAcquire('report'))).toBeNull();
    expect(await within(500, at('b').tryAcquire('report'))).toBeNull();
    expect(claims()).toHaveLength(1);
    await within(100, Promise.all([lease.release(), lease.release()]));
    const both = [at('a').tryAcquire('report'), at('b').tryAcquire('report')];
    const got = await within(1000, Promise.all(both));
    expect(got?.filter((one) => one !== null)).toHaveLength(1);
  });

  it('a name is any well-formed text of up to 128 characters', async () => {
    const { at, held, within } = nodesWithLeases('a');
    const names = [
      'a/b',
      'a',
      'a%2Fb',
      '/',
      '..',
      ' ',
      'é',
      '名前'.repeat(64),
      '/'.repeat(128),
      '😀',
      'a\nb',
      '__proto__',
    ];
    const leases = await within(2000, Promise.all(names.map((name) => at('a').tryAcquire(name))));
    expect(leases?.map((lease) => lease?.name)).toEqual(names);
    await held(at('a').acquire('next'));
    for (const name of ['', 'x'.repeat(129), '\ud800', 7 as unknown as string])
      await expect(at('a').acquire(name)).rejects.toMatchObject({ code: 'MANAGER_ARGUMENT_INVALID' });
  });

  it('a name is told to watchers, of which a slow one gets the latest holder', async () => {
    const { cluster, at, held, within } = nodesWithLeases('a', 'b', 'c');
    const watch = at('c').watch('report');
    expect((await within(500, watch.next()))?.value).toBeNull();
    const first = await held(at('a').acquire('report'));
    expect((await within(100, watch.next()))?.value).toMatchObject({ nodeId: 'a', fence: first.fence });
    const next = at('b').acquire('report');
    await within(500, first.release());
    const second = await held(next);
    const third = at('a').acquire('report');
    await within(500, second.release());
    const last = await held(third);
    expect((await within(100, watch.next()))?.value).toMatchObject({ nodeId: 'a', fence: last.fence });
    const end = watch.next();
    at('c').stop();
    await settle();
    expect((await end).done).toBe(true);
    cluster.clock.nowMs();
  });

  it('a name costs nothing while nobody asks, however many are held, and hundreds of callers wait in order', async () => {
    const { cluster, at, held, within } = nodesWithLeases('a', 'b');
    const order: number[] = [];
    const all = Array.from({ length: 300 }, async (_, at_) => {
      const lease = await at(at_ % 2 === 0 ? 'a' : 'b').acquire('busy');
      order.push(at_);
      await lease.release();
    });
    expect(await within(60_000, Promise.all(all))).toHaveLength(300);
    expect(order.filter((one) => one % 2 === 0)).toEqual(
      order.filter((one) => one % 2 === 0).sort((x, y) => x - y),
    );
    await held(at('a').acquire('kept'));
    const before = cluster.store.records.revision;
    await cluster.clock.advance(60_000);
    expect(cluster.store.records.revision).toBe(before);
  });

  it('a name has no holder during an outage of the store, and a new one after it', async () => {
    const { cluster, at, held, within } = nodesWithLeases('a', 'b');
    const lease = await held(at('b').acquire('report'));
    cluster.store.isUp = false;
    await cluster.clock.advance(10_000);
    expect([lease.isHeld(), lease.signal.aborted]).toEqual([false, true]);
    const next = at('b').acquire('report');
    expect(await within(1000, next)).toBeNull();
    cluster.store.isUp = true;
    expect((await held(next, 5000)).fence).toBeGreaterThan(lease.fence);
  });

  it('a name ends with a node that leaves in order, whose waiting callers are told', async () => {
    const { cluster, at, held, within } = nodesWithLeases('a', 'b');
    const lease = await held(at('b').acquire('report'));
    const next = at('a').acquire('report');
    const waiting = at('b').acquire('report');
    await cluster.clock.advance(500);
    cluster.nodes.get('b')?.lease.end(1000, () => undefined);
    expect((await held(next, 500)).isHeld()).toBe(true);
    expect(lease.signal.aborted).toBe(true);
    at('b').stop();
    await expect(within(100, waiting)).rejects.toMatchObject({ code: 'MANAGER_STOPPED' });
    expect(nodeLeaseRecord.key('b')).toBe('life/b');
  });
  it('a name that was released while the store was away is free when the store is back', async () => {
    const { cluster, at, held, within } = nodesWithLeases('a', 'b');
    const lease = await held(at('b').acquire('report'));
    cluster.store.isUp = false;
    const released = lease.release();
    expect(
      await within(
        1000,
        released.then(() => 'released'),
      ),
    ).toBeNull();
    expect(lease.isHeld()).toBe(false);
    cluster.store.isUp = true;
    expect((await held(at('a').acquire('report'), 5000)).isHeld()).toBe(true);
    await released;
  });

  it('a name that is held anew is not lost when its former lease is released once more', async () => {
    const { at, held, within } = nodesWithLeases('a');
    const former = await held(at('a').acquire('report'));
    await within(100, former.release());
    const lease = await held(at('a').acquire('report'));
    await within(1000, former.release());
    expect(lease.isHeld()).toBe(true);
    expect(await within(100, at('a').tryAcquire('report'))).toBeNull();
  });

  it('a caller that gives up while the store is away is told at once, and blocks nobody later', async () => {
    const { cluster, at, held, within, claims } = nodesWithLeases('a', 'b');
    await held(at('b').acquire('other'));
    cluster.store.isUp = false;
    const stop = new AbortController();
    const givenUp = at('b').acquire('report', { signal: stop.signal });
    await cluster.clock.advance(100);
    stop.abort();
    await expect(within(1, givenUp)).rejects.toMatchObject({ code: 'MANAGER_ABORTED' });
    cluster.store.isUp = true;
    await held(at('a').acquire('report'), 5000);
    await cluster.clock.advance(2000);
    expect(claims()).toHaveLength(2);
  });

  it('a caller whose node was cut off while it waited gets back in line by itself', async () => {
    const { cluster, at, held, within } = nodesWithLeases('a', 'b', 'c');
    const lease = await held(at('a').acquire('report'));
    const waiting = at('b').acquire('report');
    await cluster.clock.advance(500);
    cluster.cut.add('b');
    cluster.away.add('b');
    await cluster.clock.advance(8000);
    await within(100, lease.release());
    const other = await held(at('c').acquire('report'));
    cluster.cut.delete('b');
    cluster.away.delete('b');
    expect(await within(5000, waiting)).toBeNull();
    await within(100, other.release());
    expect((await held(waiting)).fence).toBeGreaterThan(other.fence);
  });

  it.each([
    ['after its removal', 100],
    ['before its node has heard of the removal', 5],
  ])('a claim that a repeated commit writes once more %s blocks nobody for long', async (_, afterMs) => {
    const { cluster, at, held, within } = nodesWithLeases('a');
    cluster.add('b', { commitMs: 10 });
    const lease = await held(at('b').acquire('report'));
    const [claim] = cluster.store.records.read(['lease/']).entries;
    void lease.release();
    await cluster.clock.advance(afterMs);
    const put = [{ key: claim?.key ?? '', value: claim?.value ?? '' }];
    cluster.store.controlStore().commit({ if: [], put, remove: [] }, () => undefined);
    await cluster.clock.advance(100);
    const next = at('a').acquire('report');
    expect(await within(100, next)).toBeNull();
    expect((await held(next, 3000)).isHeld()).toBe(true);
  });
});
