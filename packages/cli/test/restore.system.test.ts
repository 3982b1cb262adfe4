// What a cluster keeps through `cluster restore` and `cluster recover`, and what its earlier positions then mean.
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { sqlite } from '@cluster/sql';
import { afterEach, expect, it } from 'vitest';
import { runCli } from '../src/node/program.ts';

const testCluster = new TestCluster();
afterEach(() => testCluster.stop());

/** Its logs are compacted often, and its databases are in places that no command would guess. */
async function start(name: string) {
  const database = (dir: string) => sqlite({ dir: testCluster.path(`${name}-${dir}`), worker: null });
  return testCluster.startNode('n1', {
    voters: ['n1'],
    dataDir: testCluster.path(name),
    database: database('orders'),
    shards: [{ group: 7, name: 'stock', database: database('inventory') }],
    raft: { snapshotEntries: 10, logTailEntries: 0 },
  });
}

async function cluster(...args: string[]) {
  let said = '';
  const say = (text: string) => void (said += text);
  const code = await runCli(args, { out: say, err: say, terminal: null, colour: false });
  expect({ code, said }).toMatchObject({ code: 0 });
  return said;
}

const inShard = (node: ClusterNetworkManager, sql: string) =>
  node.transactions.run((transaction) => transaction.query(sql, { participant: 'stock' }));

async function used() {
  const node = await start('old');
  await node.query('CREATE TABLE t (n)');
  await inShard(node, 'CREATE TABLE items (n)');
  for (let n = 0; n < 15; n++) await inShard(node, `INSERT INTO items VALUES (${n})`);
  await node.locks.once('report', 'monday', () => undefined);
  await node.revoke('client/web');
  return node;
}

async function expectKept(node: ClusterNetworkManager) {
  expect((await node.read('SELECT count(*) FROM items', { group: 7 })).rows).toEqual([[15]]);
  expect(await node.locks.once('report', 'monday', () => undefined)).toMatchObject({ ran: false });
  await expect.poll(() => node.revoked(), { timeout: 60_000 }).toEqual(['client/web']);
}

it('two restores of one backup keep once() keys and revocations, and share no position', async () => {
  let node = await used();
  const file = testCluster.path('backup');
  await node.backup(file);
  for (const name of ['first', 'second']) {
    const clientId = await node.openSession();
    const write = { session: { clientId, sequence: 1 } };
    const position = (await node.query('INSERT INTO t VALUES (1)', write)).index ?? 0;
    await node.stop();

    await cluster('restore', file, testCluster.path(name), '--id', 'n1', '--voters', 'n1');
    node = await start(name);
    const feed = node.logEntries();
    await expectKept(node);
    await expect(node.query('INSERT INTO t VALUES (1)', write)).rejects.toMatchObject({
      code: 'MANAGER_SESSION_EXPIRED',
    });
    await expect(node.logEntries({ fromIndex: position + 1 }).next()).rejects.toThrow(/restored/);
    expect((await node.query('SELECT count(*) FROM t', { minIndex: position })).rows).toEqual([[0]]);
    await node.query('INSERT INTO t VALUES (2)');
    expect((await feed.next()).value?.index).toBeGreaterThan(position);
    await feed.return?.();
  }
});

it('a position of a history whose clock was ahead is not waited for', async () => {
  const node = await start('old');
  await node.query('CREATE TABLE t (n)');
  const position = (Date.now() + 3_600_000) * 1024;
  expect((await node.query('SELECT count(*) FROM t', { minIndex: position })).rows).toEqual([[0]]);
  await expect(node.logEntries({ fromIndex: position }).next()).rejects.toMatchObject({
    code: 'MANAGER_LOG_ENTRIES_GONE',
  });
  await expect(
    node.query('INSERT INTO t VALUES (1)', { session: { clientId: position, sequence: 1 } }),
  ).rejects.toMatchObject({
    code: 'MANAGER_SESSION_EXPIRED',
  });
});

it('recover keeps the shards, once() keys and revocations, and names what it loses', async () => {
  const old = await used();
  const { fencingToken } = await old.locks.acquire('job');
  await old.stop();
  const said = await cluster(
    'recover',
    testCluster.path('old'),
    '--to',
    testCluster.path('new'),
    '--id',
    'n1',
  );
  expect(said).toContain('Raft group 7 is recovered');
  expect(said).toContain('Not recovered: held or awaited locks (1).');
  const node = await start('new');
  await expectKept(node);
  expect((await node.locks.acquire('job')).fencingToken).toBeGreaterThan(fencingToken);
});
