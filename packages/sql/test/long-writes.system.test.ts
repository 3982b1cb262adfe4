// Migrations, long transactions and VACUUM on a cluster. The limits are lowered until an ordinary statement exceeds them.
import { existsSync, readdirSync, statSync } from 'node:fs';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { newestCommandVersion } from '../src/command-version.ts';
import { libsqlClient, migrate, type MigrationProgress, sqlite } from '../src/node.ts';
import { programOfSources } from './support/worker-program.ts';

const cluster = new TestCluster((dir) => ({
  database: sqlite({ dir, worker, writeTimeMaxMs: 1000 }),
  queryTimeoutMs: 60_000,
}));
const voters = ['a', 'b'];
let worker: URL;
let a: ClusterNetworkManager;
let b: ClusterNetworkManager;
beforeAll(async () => {
  worker = programOfSources(cluster.path());
  await cluster.start(voters);
  [a, b] = [cluster.node('a'), cluster.node('b')];
  await vi.waitUntil(
    () => cluster.nodes.every(({ database }) => database?.rules?.current() === newestCommandVersion),
    {
      timeout: 100_000,
    },
  );
});
afterAll(() => cluster.stop());
beforeEach(async () => {
  await a.query(`DROP TABLE IF EXISTS schema_migrations; DROP TABLE IF EXISTS t; CREATE TABLE t (n);
    INSERT INTO t SELECT key FROM json_each('[${Array(500).fill(0).join()}]')`);
});

/** Takes about this much CPU time. With a third function of the large value, it would need a dry run. */
const rebuild = (seconds: number): string[] => [
  'CREATE TABLE u (n, size)',
  `INSERT INTO u SELECT n, instr(zeroblob(${seconds * 600_000} + n % 2), x'0001') FROM t`,
  'DROP TABLE t',
  'ALTER TABLE u RENAME TO t',
];
const onEach = (sql: string): Promise<unknown[]> =>
  Promise.all(cluster.nodes.map(async (node) => (await node.read(sql)).rows));

it('a long migration is applied once when all nodes run it, and reports its progress', async () => {
  const progress: MigrationProgress[] = [];
  const changes = [rebuild(1.5).join(';'), 'DELETE FROM t WHERE n < 100; VACUUM'];
  const made = await Promise.all([
    migrate(a, changes, { onProgress: (one) => void progress.push(one) }),
    migrate(b, changes),
  ]);
  expect(made[0] + made[1]).toBe(2);
  expect(await onEach('SELECT count(size) FROM t')).toEqual([[[400]], [[400]]]);
  expect(progress).toContainEqual({ migration: 1, total: 2, phase: 'done', elapsedMs: expect.any(Number) });
});

it('a migration that never ends blocks no write for long, and can be cancelled', async () => {
  const cancel = new AbortController();
  const endless = `CREATE TABLE v (n); INSERT INTO v SELECT n FROM t;
    INSERT INTO t SELECT count(*) FROM v a, v b, v c, v d, v e`;
  const phases = new Set<string>();
  const call = migrate(a, [endless], {
    signal: cancel.signal,
    onProgress: ({ phase }) => void phases.add(phase),
  });
  const copies = cluster.path('a', 'dry-runs');
  await vi.waitUntil(() => existsSync(copies) && phases.has('dry-run'), { timeout: 150_000 });
  await a.query('INSERT INTO t VALUES (-1)');
  cancel.abort();
  await expect(call).rejects.toMatchObject({ code: 'MANAGER_ABORTED' });
  await vi.waitUntil(() => readdirSync(copies).length === 0, { timeout: 60_000 });
  expect(await onEach('SELECT count(*), (SELECT count(*) FROM schema_migrations) FROM t')).toEqual([
    [[501, 0]],
    [[501, 0]],
  ]);
}, 240_000);

it('a transaction keeps the lock while it executes, so it commits beside a writer of the same table', async () => {
  const transaction = await libsqlClient(a, { transactionMaxMs: 2000 }).transaction('write');
  const over = new AbortController();
  let written = 0;
  const writer = async (): Promise<void> => {
    for (; !over.signal.aborted; written++)
      await b.query('INSERT INTO t (n) VALUES (-1)', { timeoutMs: 170_000 });
  };
  const running = transaction.batch(rebuild(4));
  const writing = writer();
  try {
    await running;
    await transaction.commit();
  } finally {
    over.abort();
    await writing;
  }
  expect(await onEach('SELECT count(*), count(size) >= 500 FROM t')).toEqual([
    [[500 + written, 1]],
    [[500 + written, 1]],
  ]);
});

it('VACUUM frees the space, and renumbers rowids equally on all replicas', async () => {
  await a.query('UPDATE t SET n = zeroblob(10000); DELETE FROM t WHERE rowid % 100 > 0');
  expect(await b.query('vacuum;')).toMatchObject({ columns: [], rows: [] });
  expect(await onEach('SELECT group_concat(rowid) FROM t')).toEqual([[['1,2,3,4,5']], [['1,2,3,4,5']]]);
  const sizes = (): number[] => voters.map((id) => statSync(cluster.path(id, 'data.db')).size);
  await vi.waitUntil(() => Math.max(...sizes()) < 500_000, { timeout: 60_000 });
  await expect(a.query('DELETE FROM t; VACUUM')).rejects.toMatchObject({ code: 'SQL_NOT_ALLOWED' });
  const client = libsqlClient(a);
  await client.executeMultiple(
    'PRAGMA auto_vacuum = INCREMENTAL; PRAGMA incremental_vacuum(5); ANALYZE; REINDEX',
  );
  expect((await client.execute('PRAGMA auto_vacuum')).rows[0]?.[0]).toBe(0);
});

it('rows() captures its parameters when it is called', async () => {
  const bytes = Uint8Array.of(1);
  const [params, named] = [[bytes, 2], { x: bytes }];
  const streams = [
    a.rows('SELECT hex(?), ?', { params }),
    a.rows('SELECT hex(:x), 2', { params: named }),
    (a.database as ReturnType<typeof sqlite>).rows('SELECT hex(?), ?', params),
  ];
  [bytes[0], params[1]] = [9, 9];
  for (const rows of streams) {
    expect((await rows.next()).value).toEqual(['01', 2]);
    await rows.return(undefined);
  }
});
