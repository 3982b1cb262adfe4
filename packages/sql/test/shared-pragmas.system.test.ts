// A token in `sharedPragmas`, whose calls go to any of two voters and a gateway, against libSQL's client on a local file.
import { TestCluster } from '@cluster/manager/testing/cluster';
import { type Client, createClient } from '@libsql/client';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { libsqlClient, sqlite } from '../src/node.ts';
import { ClusterAccess } from '../src/node/clients/cluster.ts';
import { serveSql } from '../src/node/server.ts';
import { compareSequence, reset } from './support/pragma-sequences.ts';

const cluster = new TestCluster((dir) => ({
  database: sqlite({ dir }),
  shards: { count: 1, open: (shard) => sqlite({ dir: shard.dir }) },
  queryTimeoutMs: 60_000,
}));
const options = {
  bind: '127.0.0.1:0',
  tokens: { tool: 'tool', tool2: 'tool2', app: 'app' },
  sharedPragmas: ['tool', 'tool2'],
  transactionMaxMs: 60_000,
};
const urls = new Map<string, string>();
const off = 'PRAGMA foreign_keys = OFF';

async function serve(nodeId: string): Promise<void> {
  const server = await serveSql(cluster.node(nodeId), options);
  cluster.defer(() => server.close());
  urls.set(nodeId, server.url);
  for (const group of [0, 3])
    await vi.waitFor(
      () => libsqlClient(cluster.node(nodeId), { group }).execute('PRAGMA user_version = 1'),
      60_000,
    );
}

function connect(nodeId: string, { authToken = 'tool', path = '', scheme = 'http' } = {}): Client {
  const client = createClient({ url: `${urls.get(nodeId)?.replace('http', scheme)}${path}`, authToken });
  cluster.defer(async () => client.close());
  return client;
}

const valueOf = async (client: Client, sql = 'PRAGMA foreign_keys'): Promise<unknown> =>
  (await client.execute(sql)).rows[0]?.[0];

beforeAll(async () => {
  await cluster.start(['a', 'b']);
  await cluster.join('gateway');
  for (const nodeId of ['a', 'b', 'gateway']) await serve(nodeId);
}, 120_000);
beforeEach(() => reset(connect('a')));
afterEach(() => vi.restoreAllMocks());
afterAll(() => cluster.stop());

it.each([1, 2, 3, 4])('has the results of a file in generated sequence %i', async (seed) => {
  const file = createClient({ url: `file:${cluster.path(`${seed}.db`)}` });
  const { actual, expected } = await compareSequence(seed, file, [
    connect('a'),
    connect('b', { scheme: 'ws' }),
    connect('gateway'),
  ]);
  file.close();
  expect(actual).toEqual(expected);
});

it('keeps the setting apart from other tokens and databases', async () => {
  await connect('a').execute(off);
  const others = [{}, { authToken: 'tool2' }, { authToken: 'app' }, { path: '/shards/shard-3/' }];
  expect(await Promise.all(others.map((one) => valueOf(connect('gateway', one))))).toEqual([0, 1, 1, 1]);
});

it('does not change foreign_keys for an open transaction', async () => {
  const transaction = await connect('a').transaction();
  await transaction.execute(off);
  expect(await valueOf(connect('b'))).toBe(1);
  await connect('b').execute(off);
  await expect(transaction.execute('INSERT INTO child VALUES (9, 9)')).rejects.toThrow('FOREIGN KEY');
  await transaction.rollback();
});

it('fails a write whose setting cannot be read, and one that follows a PRAGMA that was not stored', async () => {
  vi.spyOn(ClusterAccess.of(cluster.node('b')), 'controlStore').mockReturnValue(null);
  const access = ClusterAccess.of(cluster.node('a'));
  const store = access.controlStore();
  vi.spyOn(access, 'controlStore').mockReturnValue({
    read: (keys, done) => store?.read(keys, done),
    commit: () => {
      throw new Error('the disk is full');
    },
  });
  const requests = [off, 'DROP TABLE parent'].map((sql) => ({ type: 'execute', stmt: { sql } }));
  const pipeline = fetch(`${urls.get('a')}/v2/pipeline`, {
    method: 'POST',
    headers: { authorization: 'Bearer tool' },
    body: JSON.stringify({ requests }),
  });
  await expect(connect('b').execute('DELETE FROM parent')).rejects.toThrow(/SQLITE_BUSY.*could not be read/);
  const failure = { error: { code: 'SQLITE_IOERR' } };
  expect(await (await pipeline).json()).toMatchObject({ results: [failure, failure] });
  expect(await valueOf(connect('a'), 'SELECT count(*) FROM child')).toBe(3);
});

it('compares the batch of another token at a gateway', async () => {
  const app = connect('gateway', { authToken: 'app' });
  await app.executeMultiple(`${off}; CREATE TABLE loaded (a)`);
  await expect(app.batch(['DROP TABLE parent', 'DROP TABLE child'])).rejects.toThrow('rows of tag');
  await app.batch([
    'INSERT INTO loaded VALUES (random())',
    'DROP TABLE parent',
    'DROP TABLE child',
    'DROP TABLE tag',
  ]);
});

it.each([[['secret']], ['tool']])('rejects sharedPragmas: %j', async (given) => {
  await expect(
    serveSql(cluster.node('a'), { ...options, sharedPragmas: given as string[] }),
  ).rejects.toMatchObject({ code: 'SQL_ARGUMENT_INVALID' });
});

it('keeps the setting when all voters restart', async () => {
  await connect('gateway').execute(off);
  await Promise.all([cluster.restart('a'), cluster.restart('b')]);
  await serve('a');
  expect(await vi.waitFor(() => valueOf(connect('a')), 60_000)).toBe(0);
}, 120_000);
