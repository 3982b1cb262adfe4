import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import type { ManagerConfigInput } from '../../src/index.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';

const names = ['a', 'b', 'c'];

async function start(config: ManagerConfigInput) {
  const cluster = new SimulatedCluster(...names);
  const faults = { applyMs: new Map<string, number>(), failsFlush: false };
  cluster.hasShard = false;
  cluster.createDatabase = (name) => {
    const database = new KvDatabase();
    const inner = database.stateMachine;
    const stateMachine: typeof inner = {
      ...inner,
      apply: (batch, done) =>
        void cluster.world.after(faults.applyMs.get(name) ?? 0, () => inner.apply(batch, done)),
      snapshots: {
        take: () => undefined,
        install: () => undefined,
        flush: (done) => {
          if (faults.failsFlush) throw new Error('engine is busy');
          done({ ok: true, value: undefined });
        },
      },
    };
    return Object.assign(database, { stateMachine });
  };
  await cluster.startAll(names, { voters: names, ...config });
  await cluster.untilReady(...names);
  const leaderId = (): string => cluster.at('a').leadership.status().leaderId ?? '';
  await cluster.until('a leader is elected', () => leaderId() !== '');
  const follower = names.find((name) => name !== leaderId()) ?? '';
  expect(await cluster.query(follower, 'SET k 0')).toBe('ok');
  return { cluster, faults, follower, leaderId, first: leaderId() };
}

it.each([
  [3000, 3000],
  [0, 10_000],
])('with maxStalenessMs %i, a leader whose apply() hangs is replaced after %i ms', async (given, afterMs) => {
  const { cluster, faults, first, follower, leaderId } = await start({ maxStalenessMs: given });
  faults.applyMs.set(first, 3_600_000);
  void cluster
    .at(follower)
    .query('SET k 1')
    .catch(() => undefined);
  await cluster.world.pass(afterMs);
  expect(leaderId()).toBe(first);
  await cluster.world.pass(5000);
  expect(leaderId()).not.toBe(first);
  expect(await cluster.query(follower, 'SET k 2', 1000)).toBe('ok');
});

it('a write that is long on a majority causes no leadership transfer', async () => {
  const { cluster, faults, first, follower, leaderId } = await start({ maxStalenessMs: 3000 });
  faults.applyMs.set(first, 12_000).set(follower, 10_000);
  expect(await cluster.query(follower, 'SET k 1')).toBe('ok');
  await cluster.world.pass(5000);
  expect(leaderId()).toBe(first);
});

it('flushes that keep failing degrade the node, and are counted', async () => {
  const { cluster, faults, first } = await start({ raft: { snapshotEntries: 2 } });
  const problem = async (): Promise<string | undefined> => (await cluster.failing(first))['snapshots'];
  faults.failsFlush = true;
  for (const value of [1, 2]) await cluster.query(first, `SET k ${value}`);
  expect(await problem()).toBeUndefined();
  await cluster.world.pass(8000);
  expect(await problem()).toContain('engine is busy');
  expect(await cluster.isReady(first)).toBe(true);
  expect(cluster.at(first).prometheus()).toMatch(/raft_snapshot_failures_total\{[^}]*group="0"[^}]*\} 2\n/);
  faults.failsFlush = false;
  await cluster.world.pass(8000);
  expect(await problem()).toBeUndefined();
});
