// The commands that address a shard, on a real node in this process. tools/e2e runs a whole cluster.
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startCluster, TestCluster } from '@cluster/manager/testing/cluster';
import { sqlite } from '@cluster/sql';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { runCli } from '../src/node/program.ts';

const testCluster = new TestCluster();
const data = (): string => testCluster.path('a');

async function cluster(...args: readonly string[]): Promise<{ code: number; out: string; err: string }> {
  let [out, err] = ['', ''];
  const code = await runCli(args, {
    out: (text) => void (out += text),
    err: (text) => void (err += text),
    terminal: null,
    colour: false,
  });
  return { code, out, err };
}

async function output(...args: readonly string[]): Promise<string> {
  const { code, out, err } = await cluster(...args);
  if (code !== 0) throw new Error(err);
  return out;
}

const refusal = (text: string): object => ({
  code: 2,
  out: '',
  err: expect.stringContaining(text) as unknown,
});

/** The Raft groups whose database has this table. */
async function groupsWith(table: string): Promise<readonly number[]> {
  const found: number[] = [];
  for (const group of [0, 3, 4]) {
    const options = { group, params: [table], consistency: 'linearizable' } as const;
    const { rows } = await testCluster.node('a').query('SELECT 1 FROM sqlite_schema WHERE name = ?', options);
    if (rows.length > 0) found.push(group);
  }
  return found;
}

const flagsOf = (place: string): readonly string[] =>
  place === 'local' ? ['--data', data()] : ['--cluster', testCluster.path('client.json')];

beforeAll(async () => {
  await testCluster.join('a', (dataDir) => ({
    voters: ['a'],
    clients: { web: {}, tenant: { databases: ['shard-3'] } },
    dataDir,
    database: sqlite({ dir: join(dataDir, 'sql') }),
    shards: { count: 2, open: ({ dir }) => sqlite({ dir }) },
  }));
  writeFileSync(testCluster.path('client.json'), JSON.stringify(await testCluster.clientOptions('web')));
  await groupsWith('');
});
afterAll(() => testCluster.stop());

it.for(['local', 'remote'])(
  '%s statements, transactions and imports reach only their shard',
  async (place) => {
    const flags = flagsOf(place);
    await output('sql', ...flags, '--shard', 'shard-3', `CREATE TABLE ${place}_query (a)`);
    expect(await groupsWith(`${place}_query`)).toEqual([3]);
    for (const [shard, group] of [
      ['3', 3],
      ['main', 0],
    ] as const) {
      await output('sql', ...flags, '--shard', shard, `BEGIN; CREATE TABLE ${place}_${shard} (a); COMMIT`);
      expect(await groupsWith(`${place}_${shard}`)).toEqual([group]);
    }
    const file = testCluster.path(`${place}_csv.csv`);
    writeFileSync(file, 'name\nann\n');
    await output('import', ...flags, '--shard', 'shard-3', file);
    expect(await groupsWith(`${place}_csv`)).toEqual([3]);
    expect(await output('sql', ...flags, '--shard', '3', '--csv', `SELECT * FROM ${place}_csv`)).toMatch(
      /^name\s+ann\s+$/,
    );
  },
);

it.for(['local', 'remote'])('a %s command refuses an unknown or empty shard', async (place) => {
  const create = ['sql', 'CREATE TABLE lost (a)', ...flagsOf(place), '--shard'];
  for (const shard of ['shard-5', '5', '1', 'Shard-3'])
    expect(await cluster(...create, shard)).toEqual(refusal('MANAGER_SHARD_UNKNOWN'));
  expect(await cluster(...create, '')).toEqual(refusal('one shard'));
  expect(await cluster(...create, '3', '--shard', '4')).toEqual(refusal('one shard'));
  expect(await groupsWith('lost')).toEqual([]);
});

it('a client that may use one shard can print CSV from it, and cannot use another', async () => {
  const file = testCluster.path('tenant.json');
  writeFileSync(file, JSON.stringify(await testCluster.clientOptions('tenant')));
  const sql = ['sql', '--cluster', file, '--csv', '--shard'];
  expect(await output(...sql, 'shard-3', 'SELECT 2.0 AS a')).toMatch(/^a\s+2/);
  for (const shard of ['4', 'main'])
    expect(await cluster(...sql, shard, 'BEGIN; SELECT 1; COMMIT')).toEqual(refusal('MANAGER_RIGHT_MISSING'));
});

it('`export` writes one shard of a node or a backup, and `import` loads it into another', async () => {
  const [backup, file] = [testCluster.path('backup'), testCluster.path('shard.db')];
  await testCluster.node('a').query('CREATE TABLE exported (a)', { group: 4 });
  await output('backup', data(), backup);
  expect(await cluster('export', backup, file, '--shard', '9')).toEqual(refusal('Raft group 9'));
  expect(await cluster('export', data(), file, '--shard', 'nine')).toEqual(refusal('MANAGER_SHARD_UNKNOWN'));
  expect(existsSync(file)).toBe(false);
  for (const source of [data(), backup])
    expect((await cluster('export', source, file)).err).toContain('without 2 shards');
  for (const [source, shard] of [
    [data(), 'shard-4'],
    [backup, '4'],
  ] as const) {
    await output('export', source, file, '--shard', shard);
    await output('import', file, '--data', data(), '--shard', '3');
    expect(await groupsWith('exported')).toEqual([3, 4]);
    await testCluster.node('a').query('DROP TABLE exported', { group: 3 });
  }
});

it('`backup --omit` writes a partial file, which `restore` takes only with --empty', async () => {
  const [file, dataDir] = [testCluster.path('partial'), testCluster.path('restored')];
  await testCluster.node('a').query('CREATE TABLE kept (a)', { group: 3 });
  expect((await cluster('backup', data(), file, '--omit', 'shard-4')).err).toContain('is partial');
  expect(JSON.parse(await output('backup', 'verify', file, '--json'))).toMatchObject({ omits: [4] });
  const restore = ['restore', file, dataDir, '--id', 'a', '--voters', 'a'];
  expect((await cluster(...restore)).err).toContain('RAFT_BACKUP_PARTIAL');
  expect(existsSync(dataDir)).toBe(false);
  await output(...restore, '--empty', '4');
  const node = await (
    await startCluster()
  ).startNode('a', {
    dataDir,
    voters: ['a'],
    database: sqlite({ dir: join(dataDir, 'sql') }),
    shards: { count: 2, open: ({ dir }) => sqlite({ dir }) },
  });
  await node.query('INSERT INTO kept VALUES (1)', { group: 3 });
  await node.query('CREATE TABLE kept (a)', { group: 4 });
});

it('`shards` lists the shards, and finds that of a key', async () => {
  await expect
    .poll(() => output('shards', '--data', data()))
    .toMatch(
      /\nshard-3 +3 +a +[\d.]+ MB +0(?: +[\d.]+){2} +a\nshard-4 +4 +a +[\d.]+ MB +0(?: +[\d.]+){2} +a\nsize by host: a [\d.]+ MB\n(?:.*: hot, .*\n)?$/,
    );
  expect(await output('status', '--data', data())).toMatch(/^2 shards, [\d.]+ MB: a leads 2$/m);
  // The check value of CRC-32C is 0xe3069283, which is odd.
  expect(await output('shards', '--data', data(), '--of', '123456789')).toBe('shard-4\n');
});

it('the count comes from the config file or the environment', async () => {
  const file = testCluster.path('config.json');
  writeFileSync(file, '{ "shards": 8 }');
  expect(await output('config', '--config', file)).toMatch(/^shards +8 /m);
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('CLUSTER_SHARDS', '16');
  expect(await output('config', '--config', file)).toMatch(/^shards +16 +CLUSTER_SHARDS/m);
  vi.stubEnv('CLUSTER_SHARDS', '257');
  expect(await cluster('config')).toEqual(refusal('from 1 to 256, but is 257'));
});

it.for([
  '--replicas 3 --voters-expect 3',
  '--shards 2 --replicas 3',
  '--shards 2 --replicas 4 --voters-expect 3',
])('`node %s` is refused', async (flags) => {
  expect(await cluster('node', '--data', testCluster.path('never'), ...flags.split(' '))).toEqual(
    refusal('MANAGER_CONFIG_INVALID: shardReplicas'),
  );
});

it.for(['0', '257', '1.5', 'eight', '2 --no-database'])(
  '`node --shards %s` fails before it creates a file',
  async (flags) => {
    const dataDir = testCluster.path('never');
    expect(await cluster('node', '--data', dataDir, '--shards', ...flags.split(' '))).toEqual(
      refusal('MANAGER_CONFIG_INVALID: shards'),
    );
    expect(existsSync(dataDir)).toBe(false);
  },
);
