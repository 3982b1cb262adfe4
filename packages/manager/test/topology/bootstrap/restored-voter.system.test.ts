// A node that was restored as the only voter, and has `join`. The restore runs on real files, which are copied to the simulated disk.
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { restoreBackup } from '@cluster/raft/node';
import { expect, it, onTestFinished } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = ['n1', 'n2', 'n3'];
const voters = { expect: 3 };

/** The backup has the value 1, and the cluster 2. n1 is down, and has the restored backup on its disk. */
async function withRestoredDisk(): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(...names);
  await cluster.startAll(names, { voters });
  await cluster.query('n1', 'SET a 1');
  await cluster.world.settle(cluster.at('n1').backup('file'));
  await cluster.query('n1', 'SET a 2');
  cluster.world.crash('n1');
  cluster.wipe('n1');
  const dataDir = mkdtempSync(join(tmpdir(), 'restored-voter-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  await restoreBackup(Readable.from([cluster.backups.get('file')]), {
    dataDir,
    nodeId: 'n1',
    voters: ['n1'],
  });
  for (const path of readdirSync(dataDir, { recursive: true, encoding: 'utf8' }))
    if (statSync(join(dataDir, path)).isFile())
      cluster.world.diskOf('n1').writeFile(path, readFileSync(join(dataDir, path)));
  return cluster;
}

const start = (cluster: SimulatedCluster, ...seeds: readonly string[]): Promise<void> =>
  cluster.start('n1', { voters, bootstrap: 'never', join: cluster.seeds(...seeds) });

async function expectFencedAtStart(cluster: SimulatedCluster): Promise<void> {
  await start(cluster, ...names);
  const calls = [{}, { consistency: 'linearizable' } as const].flatMap((options) =>
    ['GET a', 'SET a 3'].map((sql) => cluster.at('n1').query(sql, { ...options, timeoutMs: 3000 })),
  );
  const outcomes = await cluster.world.settle(Promise.allSettled(calls));
  expect(outcomes.map(({ status }) => status)).toEqual(calls.map(() => 'rejected'));
  expect(cluster.warnings).toContain('n1: split brain: this node is fenced and refuses writes');
  expect(await cluster.query('n2', 'GET a')).toBe(2);
}

it('serves nothing beside a running cluster', async () => expectFencedAtStart(await withRestoredDisk()));

it('asks its seeds again if it restarts before they have responded', async () => {
  const cluster = await withRestoredDisk();
  cluster.world.partition([['n1'], ['n2', 'n3']]);
  await start(cluster, ...names);
  expect(await cluster.query('n1', 'GET a', 2000)).toMatch(/^MANAGER_/);
  cluster.world.heal();
  await expectFencedAtStart(cluster);
});

it.each([
  ['it is its only seed', ['n1'], 2000],
  ['no seed responds', ['n2', 'n3'], 6000],
])('serves within a bounded time if %s, and does not wait again', async (_, seeds, withinMs) => {
  const cluster = await withRestoredDisk();
  for (const name of ['n2', 'n3']) cluster.world.crash(name);
  await start(cluster, ...seeds);
  expect(await cluster.query('n1', 'GET a', withinMs)).toBe(1);
  await cluster.world.pass(100);
  await start(cluster, ...seeds);
  expect(await cluster.query('n1', 'GET a', 2000)).toBe(1);
});
