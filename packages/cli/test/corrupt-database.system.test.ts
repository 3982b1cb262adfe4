// One bit flips in the SQL file of one node. The wrong value must reach no caller, no other node and no backup.
import { readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { restoreBackup } from '@cluster/raft/node';
import { sqlite } from '@cluster/sql';
import { afterEach, expect, it, vi } from 'vitest';
import { runCli } from '../src/node/program.ts';

const patiently = { timeout: 60_000, interval: 20 };
const slow = { timeoutMs: 60_000 };

const cluster = new TestCluster((dir) => ({ database: sqlite({ dir }), raft: { logTailEntries: 5 } }));
afterEach(() => cluster.stop());

const start = (nodeId: string, voters = ['a', 'b', 'c']): Promise<ClusterNetworkManager> =>
  cluster.join(nodeId, { voters });
const stop = (nodeId: string): Promise<void> => cluster.node(nodeId).stop();

const open = (manager: ClusterNetworkManager): Promise<unknown> =>
  manager.query(
    "CREATE TABLE accounts (text); CREATE TABLE visits (n); INSERT INTO accounts VALUES ('balance=1000')",
    slow,
  );

function flipBalance(nodeId: string): void {
  const path = cluster.path(nodeId, 'data.db');
  const bytes = readFileSync(path);
  bytes.write('9', bytes.indexOf('balance=1000') + 'balance='.length);
  writeFileSync(path, bytes);
}

/** The first value that the node's own replica returns. */
async function balanceAt(manager: ClusterNetworkManager): Promise<unknown> {
  const { rows } = await vi.waitFor(() => manager.read('SELECT text FROM accounts'), patiently);
  return rows[0]?.[0];
}

it('the node repairs itself, and then serves a lagging node, a wiped node and a backup', async () => {
  const [first, , c] = [await start('a'), await start('b'), await start('c')];
  await open(first);
  await balanceAt(first);
  await stop('a');
  flipBalance('a');
  const a = await start('a');
  expect((await a.query('SELECT text FROM accounts', slow)).rows).toEqual([['balance=1000']]);
  expect(await balanceAt(a)).toBe('balance=1000');
  await vi.waitUntil(async () => (await a.healthCheck()).ready, patiently);
  expect(a.getAllMetrics().failover).toMatchObject({ replica_corruptions: 1, replica_repairs: 1 });

  await stop('b');
  for (let visit = 0; visit < 30; visit++) await c.query('INSERT INTO visits VALUES (1)', slow);
  const backup = cluster.path('backup');
  await a.backup(backup);
  await stop('c');
  // Only the repaired node has the latest entries, so it leads.
  expect(await balanceAt(await start('b'))).toBe('balance=1000');
  expect(a.leadership.status().role).toBe('leader');
  rmSync(cluster.path('c'), { recursive: true });
  expect(await balanceAt(await start('c'))).toBe('balance=1000');

  await Promise.all(cluster.nodes.map((node) => node.stop()));
  await restoreBackup(backup, { dataDir: cluster.path('m', 'log'), nodeId: 'm', voters: ['m'] });
  expect(await balanceAt(await start('m', ['m']))).toBe('balance=1000');
}, 240_000);

it('a majority that has lost the end of its Raft log names the command that lets the group continue', async () => {
  const [a] = [await start('a'), await start('b'), await start('c')];
  await open(a);
  await Promise.all(cluster.nodes.map((node) => balanceAt(node)));
  await Promise.all(cluster.nodes.map((node) => node.stop()));
  for (const nodeId of ['a', 'b']) {
    const path = cluster.path(nodeId, 'log', 'wal', '0000000000000001.wal');
    truncateSync(path, readFileSync(path).indexOf('balance=1000'));
  }
  const [refusing] = [await start('a'), await start('b'), await start('c')];
  await expect
    .poll(async () => (await refusing.healthCheck()).checks.map(({ detail }) => detail).join(), patiently)
    .toMatch(/a majority of the voters \(a, b\).*no leader is elected.*`cluster wal <dataDir> --truncate`/);

  const output = { out: () => undefined, err: () => undefined, terminal: null, colour: false };
  for (const nodeId of ['a', 'b']) {
    await stop(nodeId);
    expect(await runCli(['wal', cluster.path(nodeId, 'log'), '--truncate'], output)).toBe(0);
    await start(nodeId);
  }
  for (const nodeId of ['a', 'b', 'c']) expect(await balanceAt(cluster.node(nodeId))).toBe('balance=1000');
}, 240_000);

it('a single node does not start, and says what to do', async () => {
  await open(await start('m', ['m']));
  await stop('m');
  flipBalance('m');
  await expect(start('m', ['m'])).rejects.toMatchObject({
    code: 'SQL_CORRUPT',
    advice: expect.stringMatching(/restore a backup.*delete/) as string,
  });
  for (const suffix of ['corrupt', 'checksums']) rmSync(cluster.path('m', `data.db-${suffix}`));
  expect(await balanceAt(await start('m', ['m']))).toBe('balance=9000');
});
