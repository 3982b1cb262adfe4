/** A bug stops its component and fails the node's readiness. It never throws into the host process, which would fail the world. */
import { assert } from '@cluster/core/support';
import { ClaimsCore } from '@cluster/leases/internal';
import { RaftCore } from '@cluster/raft/internal';
import { encode } from '@cluster/sim/testing';
import { afterEach, expect, it, vi } from 'vitest';
import { serveCounters } from '../../roles/every-role.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];

afterEach(() => void vi.restoreAllMocks());

async function startCluster(): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(...voters);
  await cluster.startAll(voters, { voters });
  await cluster.untilReady(...voters);
  return cluster;
}

/** Makes every input of this core at n2 run the bug. */
function plant<Core extends { handle(...args: never[]): void }>(
  { world }: SimulatedCluster,
  core: Core,
  bug: () => void,
): void {
  const target: { handle(...args: never[]): void } = core;
  // oxlint-disable-next-line typescript/unbound-method
  const { handle } = target;
  vi.spyOn(target, 'handle').mockImplementation(function (this: Core, ...args) {
    if (world.activeNode === 'n2') bug();
    handle.apply(this, args);
  });
}

it('stops the Raft replica with a failed assertion, and the others keep serving', async () => {
  const cluster = await startCluster();
  plant(cluster, RaftCore.prototype, () => assert(false, 'planted'));
  expect(await cluster.query('n1', 'SET a 1')).toBe('ok');
  await cluster.world.pass(3000);
  const { ready, reasons } = await cluster.at('n2').healthCheck();
  expect([ready, reasons.join()]).toEqual([false, expect.stringContaining('Invariant broken: planted')]);
  expect([await cluster.isReady('n1'), await cluster.query('n3', 'GET a')]).toEqual([true, 1]);
});

it.each([
  ['a failed assertion', () => assert(false, 'planted')],
  ['any other error', () => void JSON.parse('planted')],
])('gives up the locks and sessions of a node after %s in its locks', async (_, bug) => {
  const cluster = await startCluster();
  const { world } = cluster;
  const [n1, n2] = [cluster.at('n1'), cluster.at('n2')];
  for (const id of voters) serveCounters(cluster.at(id));
  const held = await world.settle(n2.locks.acquire('report'));
  const next = n1.locks.acquire('report');
  plant(cluster, ClaimsCore.prototype, bug);
  void n2.locks.acquire('other').catch(() => undefined);
  await world.pass(100);
  expect([held.isHeld(), held.signal.aborted, n2.state]).toEqual([false, true, 'failed']);
  expect((await n2.healthCheck()).reasons.join()).toContain('planted');
  expect((await world.settle(next)).fencingToken).toBeGreaterThan(held.fencingToken);
  expect(await world.settle(n1.sessions.call('cart', new Uint8Array()))).toEqual(encode('1'));
});
