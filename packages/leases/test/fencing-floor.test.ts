import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { TestCluster } from './cluster.ts';

const floor = 2 ** 40;

function twoNodes() {
  const cluster = new TestCluster();
  const settle = async <T>(call: Promise<T>, ms = 500): Promise<T> => {
    for (let passed = 0; passed < ms; passed += 100) {
      await cluster.clock.advance(100);
      await setImmediate();
    }
    return call;
  };
  const pass = (ms: number): Promise<void> => settle(Promise.resolve(), ms);
  return { cluster, settle, pass, a: cluster.add('a'), b: cluster.add('b') };
}

it('a new control store starts above the floor, whatever the clock says', async () => {
  const { a, b, settle } = twoNodes();
  a.fencing.raiseAbove(floor);
  expect((await settle(b.leases.acquire('job'))).fencingToken).toBeGreaterThan(floor);
});

it('a raise keeps the token of the holder, and gives the waiters higher ones in their order', async () => {
  const { a, b, cluster, pass, settle } = twoNodes();
  const first = await settle(a.leases.acquire('job'));
  const waiting = b.leases.acquire('job');
  await pass(500);
  const last = a.leases.acquire('job');
  await pass(500);
  cluster.add('c').fencing.raiseAbove(floor);
  await pass(500);
  expect(first.isHeld()).toBe(true);
  expect(await settle(b.leases.holder('job'))).toEqual({
    nodeId: 'a',
    fencingToken: first.fencingToken,
    waiting: 2,
  });
  await settle(first.release());
  const second = await waiting;
  expect(second.fencingToken).toBeGreaterThan(floor);
  expect(await settle(a.leases.holder('job'))).toEqual({
    nodeId: 'b',
    fencingToken: second.fencingToken,
    waiting: 1,
  });
  await settle(second.release());
  expect((await last).fencingToken).toBeGreaterThan(second.fencingToken);
});

it('of concurrent raises the highest wins, also with an unreachable peer', async () => {
  const { a, b, cluster, pass, settle } = twoNodes();
  await settle(a.leases.acquire('other'));
  cluster.add('c');
  cluster.cut.add('c');
  a.fencing.raiseAbove(2 * floor);
  b.fencing.raiseAbove(floor);
  await pass(2000);
  expect((await settle(b.leases.acquire('job'))).fencingToken).toBeGreaterThan(2 * floor);
});
