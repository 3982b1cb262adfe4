// An operator undoes a DELETE from a continuous backup, with SQLite on real files.
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { backupAt, type ClusterNetworkManager, databaseAt } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { libsqlClient, sqlite } from '@cluster/sql';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { runCli } from '../src/node/program.ts';

const testCluster = new TestCluster();
afterAll(() => testCluster.stop());
const path = (name: string): string => testCluster.path(name);
const open = ({ dir }: { readonly dir: string }) => sqlite({ dir, worker: null });
const all = 'SELECT n FROM t ORDER BY n';
let live: ClusterNetworkManager;
/** A time between the last INSERT and the DELETE. */
let before = '';

const start = (name: string, more = {}) =>
  testCluster.startNode('n1', {
    voters: ['n1'],
    dataDir: path(name),
    database: open({ dir: path(`${name}-main`) }),
    shards: { count: 2, open },
    ...more,
  });

async function cluster(...args: string[]) {
  const said = { out: '', err: '' };
  const [out, err] = [(text: string) => void (said.out += text), (text: string) => void (said.err += text)];
  const code = await runCli(args, { out, err, terminal: null, colour: false });
  return { code, ...said };
}

/** Waits for a point with all acknowledged writes. @returns the time that restores it. */
async function archived(): Promise<string> {
  const nowMs = Date.now();
  const latest = () => backupAt(path('archive'), 'latest').point();
  const hasAll = async (): Promise<boolean> => {
    await live.query('INSERT INTO ticks VALUES (1)', { group: 4 });
    return latest().then(
      ({ time }) => Date.parse(time) > nowMs,
      () => false,
    );
  };
  await vi.waitUntil(hasAll, { timeout: 60_000, interval: 100 });
  return (await latest()).until;
}

beforeAll(async () => {
  live = await start('live', { backups: { to: path('archive'), everyMs: 100 } });
  for (const group of [0, 3]) await live.query('CREATE TABLE t (n)', { group });
  await live.query('CREATE TABLE ticks (n)', { group: 4 });
  await archived();
  const interactive = await libsqlClient(live).transaction('write');
  await interactive.execute('INSERT INTO t VALUES (1)');
  await interactive.commit();
  await live.query('INSERT INTO t VALUES (1)', { group: 3 });
  await live.transactions.run(async (transaction) => {
    for (const participant of ['main', 'shard-3'])
      await transaction.query('INSERT INTO t VALUES (2)', { participant });
  });
  await live.locks.once('report', 'monday', () => undefined);
  before = await archived();
  for (const group of [0, 3]) await live.query('DELETE FROM t', { group });
  await live.locks.once('report', 'tuesday', () => undefined);
  await live.revoke('client/web');
  await archived();
}, 120_000);

it('exports one shard while the cluster runs, and leaves no temporary file', async () => {
  const { code, out } = await cluster(
    'export',
    path('archive'),
    path('old.db'),
    '--shard',
    'shard-3',
    '--at',
    before,
  );
  expect([code, out]).toEqual([0, expect.stringContaining(`none begun after ${before}`)]);
  using file = new DatabaseSync(path('old.db'));
  expect(file.prepare(all).all()).toEqual([{ n: 1 }, { n: 2 }]);
  expect(file.prepare('SELECT name FROM sqlite_schema').all()).toEqual([{ name: 't' }]);
  expect(readdirSync(path('.')).filter((name) => /^(?:cluster-|old\.db\.)/.test(name))).toEqual([]);
});

it('reads a past database from a program', async () => {
  await using past = await databaseAt(path('archive'), new Date(before), { open });
  expect((await past.query(all)).rows).toEqual([[1], [2]]);
  await expect(past.query('DELETE FROM t')).rejects.toThrow('read-only');
});

it('restores the whole cluster, with the once() keys of that time and all revocations', async () => {
  const flags = ['--id', 'n1', '--voters', 'n1', '--at', before, '--json'];
  const { out } = await cluster('restore', path('archive'), path('new'), ...flags);
  expect(JSON.parse(out)).toMatchObject({ point: { until: before, isOneCut: true } });
  await live.stop();
  const node = await start('new');
  for (const group of [0, 3]) expect((await node.read(all, { group })).rows).toEqual([[1], [2]]);
  expect(await node.locks.once('report', 'monday', () => undefined)).toMatchObject({ ran: false });
  expect(await node.locks.once('report', 'tuesday', () => undefined)).toMatchObject({ ran: true });
  await expect.poll(() => node.revoked(), { timeout: 60_000 }).toEqual(['client/web']);
});

it('verifies the saved backup of a point, but does not export it without its entries', async () => {
  await writeFile(path('point'), backupAt(path('archive'), 'latest'));
  expect(await cluster('backup', 'verify', path('point'))).toMatchObject({ code: 0 });
  const { code, err } = await cluster('export', path('point'), path('point.db'), '--shard', '4');
  expect([code, err]).toEqual([2, expect.stringContaining('lacks the entries')]);
});

it.each([
  [[], 'CLI_USAGE'],
  [['--at', '2027-01-09T14:05:00'], 'has no time zone'],
  [['--at', '2001-01-01T00:00:00Z'], 'before the oldest point'],
  [['--at', 'latest', '--timeline', 'abc'], 'in timeline abc'],
])('refuses a restore with %j, and writes nothing', async (flags, text) => {
  const { code, err } = await cluster(
    'restore',
    path('archive'),
    path('refused'),
    '--id',
    'n1',
    '--voters',
    'n1',
    ...flags,
  );
  expect([code, err]).toEqual([2, expect.stringContaining(text)]);
  expect(readdirSync(path('.')).filter((name) => name.startsWith('refused'))).toEqual([]);
});

it('lists and verifies the archive, and fails once its bases are corrupt or lost', async () => {
  await live.stop();
  const codes = async () => [
    (await cluster('backup', 'list', path('archive'))).code,
    (await cluster('backup', 'verify', path('archive'))).code,
    (await cluster('export', path('archive'), path('main.db'), '--at', 'latest')).code,
  ];
  expect(await codes()).toEqual([0, 0, 0]);
  expect((await cluster('backup', 'list', path('archive'))).out).toMatch(/Z +restorable\n/);
  const { timeline } = await backupAt(path('archive'), 'latest').point();
  const directory = join(path('archive'), timeline, 'parts');
  const parts = readdirSync(directory).map((name) => join(directory, name));
  for (const part of parts) writeFileSync(part, 'corrupt');
  expect(await codes()).toEqual([0, 1, 1]);
  for (const part of parts) rmSync(part);
  expect(await codes()).toEqual([1, 1, 1]);
});
