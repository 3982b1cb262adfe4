import type { HeldLease } from '@cluster/leases';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { inMemory, ManagerCluster } from '../../manager-cluster.ts';

let cluster: ManagerCluster;
beforeEach(async () => {
  cluster = new ManagerCluster();
  for (const id of ['a', 'b', 'c']) await cluster.start(id, { coordination: inMemory });
});
afterEach(async () => {
  const stopped = Promise.all([...cluster.nodes.values()].map(({ manager }) => manager.stop()));
  await cluster.clock.advance(10_000);
  await stopped;
});

async function held(
  call: Promise<HeldLease>,
): Promise<{ readonly lease: HeldLease; readonly tookMs: number }> {
  const { value, tookMs } = await cluster.ended(call);
  return { lease: value, tookMs };
}

test('a lock passes to the next manager within the failover time when its holder dies', async () => {
  const first = await held(cluster.manager('b').locks.acquire('report'));
  const next = cluster.manager('c').locks.acquire('report');
  await cluster.clock.advance(100);
  await cluster.crash('b');
  const { lease, tookMs } = await held(next);
  expect(tookMs).toBeLessThan(5500);
  expect(lease.fencingToken).toBeGreaterThan(first.lease.fencingToken);
});

test.each([
  { holder: 'releases it when its signal aborts', releases: true, minMs: 0 },
  { holder: 'ignores its signal', releases: false, minMs: 5000 },
])('a lock passes on when its node leaves and the holder $holder', async ({ releases, minMs }) => {
  const first = await held(cluster.manager('b').locks.acquire('report'));
  if (releases) first.lease.signal.addEventListener('abort', () => void first.lease.release());
  const next = cluster.manager('c').locks.acquire('report');
  const waiting = cluster
    .manager('b')
    .locks.acquire('report')
    .catch(({ code }) => code);
  await cluster.clock.advance(100);
  const left = cluster.manager('b').leave();
  const { lease, tookMs } = await held(next);
  expect(tookMs).toBeGreaterThanOrEqual(minMs);
  expect(tookMs).toBeLessThan(minMs + 3000);
  expect([first.lease.signal.aborted, lease.isHeld()]).toEqual([true, true]);
  await cluster.ended(left);
  expect(await waiting).toBe('MANAGER_STOPPED');
});
