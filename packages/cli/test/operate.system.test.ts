// The commands for a running cluster, on three real nodes in this process.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterStatus } from '@cluster/manager';
import { askRunning, type ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { sqlite } from '@cluster/sql';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { runCli } from '../src/node/program.ts';

// The nodes use the development CA, as `cluster node` does.
const testCluster = new TestCluster({ tls: undefined, gossipKeys: undefined });
const dataOf = (id: string): string => testCluster.path(id);

async function cluster(...args: string[]): Promise<{ code: number; out: string; err: string }> {
  let [out, err] = ['', ''];
  const code = await runCli(args, {
    out: (text) => void (out += text),
    err: (text) => void (err += text),
    terminal: null,
    colour: false,
  });
  return { code, out, err };
}

const start = (nodeId: string, voters: readonly string[]): Promise<ClusterNetworkManager> =>
  testCluster.join(nodeId, (dataDir) => ({
    voters,
    dataDir,
    database: sqlite({ dir: join(dataDir, 'sql') }),
  }));

beforeAll(async () => {
  vi.stubEnv('XDG_CACHE_HOME', testCluster.path());
  testCluster.defer(() => vi.unstubAllEnvs());
  await (await start('a', ['a'])).leadership.waitForLeader();
});
afterAll(() => testCluster.stop());

it('`add` makes a node a voter, and `remove` takes its vote away', async () => {
  const added = cluster('add', 'b', '--data', dataOf('a'));
  await start('b', []);
  expect(await added).toEqual({
    code: 0,
    out: 'b has caught up and is a voter\n',
    err: 'waiting for b to join: check that it is running with --join\n',
  });
  const statusOfNodes = async () =>
    (JSON.parse((await cluster('status', '--json', '--data', dataOf('b'))).out) as ClusterStatus).nodes;
  expect(await statusOfNodes()).toMatchObject([
    { id: 'a', votes: true, health: { ready: true, role: 'leader' } },
    { id: 'b', votes: true, health: { role: 'follower' } },
  ]);
  // A node is promoted once it has stored the log, and is ready once it has applied it.
  await expect
    .poll(async () => (await statusOfNodes())[1]?.health, { timeout: 60_000 })
    .toMatchObject({ ready: true });
  expect(await cluster('remove', 'b', '--data', dataOf('a'))).toMatchObject({ code: 0 });
  const refused = await cluster('remove', 'a', '--data', dataOf('a'));
  expect(refused).toMatchObject({ code: 2, out: '' });
  expect(refused.err).toMatch(/^RAFT_CHANGE_INVALID: [^\n]+\n$/);
});

it('`add` warns that automatic voters stay three, and `--learner` keeps all of them', async () => {
  const automatic = new TestCluster();
  onTestFinished(() => automatic.stop());
  const options = (dataDir: string) => ({ voters: { expect: 3 }, dataDir });
  const nodes = [];
  for (const id of ['n1', 'n2', 'n3']) nodes.push(await automatic.join(id, options));
  await Promise.all(nodes.map((node) => node.ready({ survives: 1 })));
  const added = await automatic.join('n4', options);
  await added.ready();
  const on = ['--data', automatic.path('n1')];
  expect(await cluster('add', 'n4', '--learner', ...on)).toEqual({
    code: 0,
    out: 'n4 is a learner: it replicates the data, and does not vote\n',
    err: '',
  });
  await expect.poll(() => added.leadership.status().voters, { timeout: 60_000 }).toEqual(['n1', 'n2', 'n3']);
  expect(await cluster('add', 'n4', ...on)).toEqual({
    code: 0,
    out: 'n4 has caught up and is a voter\n',
    err: expect.stringMatching(
      /^Warning: The cluster keeps 3 voters .* probably n[123], .*--learner.*\n$/,
    ) as string,
  });
});

it('`status` shows a row for each node', async () => {
  const { code, out } = await cluster('status', '--data', dataOf('a'));
  const [head, , first, second, ...rest] = out.split('\n');
  expect(head).toMatch(/^node +state +role +ready +applied +certificate +address$/);
  expect(first).toMatch(/^a \* +alive +leader +yes +\d+ +no expiry +127\.0\.0\.1:\d+$/);
  expect(second).toMatch(/^b +alive +gateway +(yes|NO) /);
  expect(rest.at(-1)).toBe('');
  expect(code).toBe(0);
});

it('`sql` prints a table or JSON, with integers and bytes unchanged', async () => {
  const on = ['--data', dataOf('a')];
  await cluster('sql', 'CREATE TABLE t (n INTEGER, b BLOB, s TEXT)', ...on);
  const insert = "INSERT INTO t VALUES (9007199254740993, x'00ff', 'né')";
  expect((await cluster('sql', insert, ...on)).out).toBe('1 rows changed\n');
  expect((await cluster('sql', 'SELECT * FROM t', ...on)).out.split('\n')).toEqual([
    'n                 b        s',
    '----------------  -------  --',
    "9007199254740993  x'00ff'  né",
    '',
  ]);
  expect(JSON.parse((await cluster('sql', 'SELECT * FROM t', '--json', ...on)).out)).toEqual({
    columns: ['n', 'b', 's'],
    rows: [['9007199254740993', { base64: 'AP8=' }, 'né']],
    rowsAffected: 0,
  });
  const wrong = await cluster('sql', 'SELECT * FROM nowhere', ...on);
  expect(wrong.code).toBe(2);
  expect(wrong.err).toContain('nowhere');
});

it('a command reports in one line that no node is running there', async () => {
  const { code, err } = await cluster('status', '--data', testCluster.path('nothing'));
  expect(code).toBe(1);
  expect(err).toMatch(/^MANAGER_CONNECT_FAILED: No node is running on [^\n]+\n$/);
});

it('`config` says where each setting comes from, and hides keys', async () => {
  vi.stubEnv('CLUSTER_RACK', 'r1');
  vi.stubEnv('CLUSTER_GOSSIP_KEYS', Buffer.alloc(32, 7).toString('base64'));
  const { out } = await cluster('config', '--json');
  for (const name of ['CLUSTER_RACK', 'CLUSTER_GOSSIP_KEYS']) vi.stubEnv(name, undefined);
  expect(JSON.parse(out)).toEqual([
    { key: 'gossipKeys', value: '(hidden)', from: 'CLUSTER_GOSSIP_KEYS' },
    { key: 'rack', value: 'r1', from: 'CLUSTER_RACK' },
  ]);
  expect(JSON.parse((await cluster('config', '--schema')).out)).toHaveProperty('properties.voters');
});

it('`node` serves a database until it is stopped, also a node that is added later', async () => {
  const data = dataOf('c');
  const { gossipAddress } = testCluster.node('a');
  const others = ['--voters', 'a,b', '--join', `127.0.0.1:${gossipAddress.port}`];
  const ended = cluster('node', '--id', 'c', '--data', data, '--admin', '127.0.0.1:0', ...others);
  expect(await cluster('add', 'c', '--data', dataOf('a'))).toMatchObject({ code: 0 });
  expect(await askRunning(data, '/readyz')).toContain('ok log: voter');
  expect((await cluster('sql', 'SELECT 1 AS one', '--data', data)).out).toBe('one\n---\n1\n');
  expect(await cluster('remove', 'c', '--data', dataOf('a'))).toMatchObject({ code: 0 });
  process.emit('SIGTERM', 'SIGTERM');
  expect(await ended).toMatchObject({ code: 0 });
});

it('`import` loads a script, also with large blobs', async () => {
  const file = testCluster.path('dump.sql');
  const photo = `X'${'ff'.repeat(50_000)}'`;
  writeFileSync(
    file,
    `PRAGMA foreign_keys=OFF;\nCREATE TABLE photos (a);\nINSERT INTO photos VALUES(${photo});\n`,
  );
  expect(await cluster('import', file, '--data', dataOf('a'))).toMatchObject({
    code: 0,
    out: `${file}: 3 statements\n`,
  });
  const { out } = await cluster(
    'sql',
    'SELECT length(a) AS bytes FROM photos',
    '--data',
    dataOf('a'),
    '--json',
  );
  expect(JSON.parse(out)).toMatchObject({ rows: [[50_000]] });
});

it('`node` exits with 3 when another process has its name', async () => {
  const { gossipAddress: seed } = testCluster.node('a');
  const join = `127.0.0.1:${seed.port}`;
  const data = dataOf('d');
  const ended = cluster('node', '--id', 'd', '--data', data, '--admin', '127.0.0.1:0', '--join', join);
  const isMember = async (): Promise<void> =>
    expect(JSON.parse(await askRunning(data, '/status'))).toMatchObject({ leaderId: 'a' });
  await vi.waitFor(isMember, { timeout: 30_000, interval: 50 });
  const other = await testCluster.startNode('d', { voters: [] });
  await other.joinCluster(join);
  const { code, err } = await ended;
  expect(err).toContain('MANAGER_NAME_LOST');
  expect(code).toBe(3);
});

it('`remove --revoke` bans a node permanently, and `revoke` a client', async () => {
  const [a, b] = [testCluster.node('a'), testCluster.node('b')];
  await a.query('CREATE TABLE IF NOT EXISTS secrets (text)');
  expect(await cluster('remove', 'b', '--revoke', '--data', dataOf('a'))).toMatchObject({ code: 0, err: '' });
  for (const sql of ['SELECT * FROM secrets', 'INSERT INTO secrets VALUES (1)'])
    await expect(b.query(sql, { timeoutMs: 500 })).rejects.toMatchObject({ name: 'ClusterError' });
  expect(await cluster('revoke', 'client/web', '--data', dataOf('a'))).toMatchObject({
    code: 0,
    out: 'client/web is revoked\n',
  });
  expect(a.revoked()).toEqual(['client/web', 'node/b']);
  await a.readmit('node/b');
  expect(await cluster('remove', 'b', '--revoke', '--data', dataOf('a'))).toMatchObject({ code: 0, err: '' });
  expect(a.revoked()).toEqual(['client/web', 'node/b']);
  expect(await cluster('revoke', 'web', '--data', dataOf('a'))).toMatchObject({ code: 2 });
});
