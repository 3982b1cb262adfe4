// A token in `sharedPragmas`, whose calls go to any of two voters and a gateway, against libSQL's client on a local file.
import { TestCluster } from '@cluster/manager/testing/cluster';
import { type Client, createClient } from '@libsql/client';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { libsqlClient, sqlite } from '../src/node.ts';
import { ClusterAccess } from '../src/node/clients/cluster.ts';
import { serveSql } from '../src/node/server.ts';
import { compareSequence, contentOf, reset } from './support/pragma-sequences.ts';

const cluster = new TestCluster((dir) => ({
  database: sqlite({ dir }),
  shards: { count: 1, open: (shard) => sqlite({ dir: shard.dir }) },
  queryTimeoutMs: 60_000,
}));
const options = {
  bind: '127.0.0.1:0',
  tokens: { tool: 'tool', tool2: 'tool2', app: 'app', loader: 'loader' },
  sharedPragmas: ['tool', 'tool2'],
  transactionMaxMs: 60_000,
};
const urls = new Map<string, string>();
const [off, on] = ['PRAGMA foreign_keys = OFF', 'PRAGMA foreign_keys = ON'];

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

describe('two instances that migrate', () => {
  const rebuild = (copy: string): string[] => [
    `CREATE TABLE ${copy} (id INTEGER PRIMARY KEY)`,
    `INSERT INTO ${copy} SELECT * FROM parent`,
    'DROP TABLE parent',
    `ALTER TABLE ${copy} RENAME TO parent`,
  ];
  const children = (): Promise<unknown> => valueOf(connect('a'), 'SELECT count(*) FROM child');

  /** One stream, whose requests go to these nodes in turn. It runs several statements as a batch, and throws the first error. */
  function stream(...nodeIds: string[]): (...statements: string[]) => Promise<void> {
    let [baton, sent]: [unknown, number] = [null, 0];
    return async (...statements) => {
      const steps = ['BEGIN', ...statements, 'COMMIT'].map((sql, at) => ({
        stmt: { sql },
        condition: at === 0 ? null : { type: 'ok', step: at - 1 },
      }));
      const rollback = {
        stmt: { sql: 'ROLLBACK' },
        condition: { type: 'not', cond: { type: 'ok', step: steps.length - 1 } },
      };
      const request =
        statements.length === 1
          ? { type: 'sequence', sql: statements[0] }
          : { type: 'batch', batch: { steps: [...steps, rollback] } };
      const response = await fetch(`${urls.get(nodeIds[sent++ % nodeIds.length] ?? '')}/v3/pipeline`, {
        method: 'POST',
        headers: { authorization: 'Bearer tool' },
        body: JSON.stringify({ baton, requests: [request] }),
      });
      const text = await response.text();
      ({ baton } = JSON.parse(text) as { baton: unknown });
      if (text.includes('"message"')) throw new Error(text);
    };
  }

  it.each([
    ['foreign_keys', [off], [...rebuild('next'), 'DELETE FROM parent'], [on]],
    [
      'legacy_alter_table',
      [off, 'PRAGMA legacy_alter_table = ON'],
      ['ALTER TABLE parent RENAME TO former', 'CREATE TABLE parent (id INTEGER PRIMARY KEY)'],
      ['PRAGMA legacy_alter_table = OFF', on],
    ],
  ])('each keep their own %s, as on a file', async (name, before, statements, after) => {
    const file = createClient({ url: `file:${cluster.path(`${name}.db`)}` });
    await reset(file);
    await file.executeMultiple([...before, ...statements].join(';'));
    const [slow, fast] = [stream('a', 'gateway'), stream('b')];
    await slow(before.join(';'));
    await fast([...before, ...after].join(';'));
    await slow([...statements, ...after].join(';'));
    expect(await contentOf(connect('a'))).toEqual(await contentOf(file));
    file.close();
  });

  it('keep their own OFF after the rollback of an expired stream', async () => {
    const send = async (baton: string | null, ...statements: string[]): Promise<string> => {
      const requests = statements.map((sql) => ({ type: 'execute', stmt: { sql } }));
      const body = JSON.stringify({ baton, requests });
      const response = await fetch(`${urls.get('a')}/v3/pipeline`, {
        method: 'POST',
        headers: { authorization: 'Bearer tool' },
        body,
      });
      return ((await response.json()) as { baton: string }).baton;
    };
    const used = await send(null, off, 'BEGIN');
    await send(used, 'ROLLBACK');
    await connect('b').migrate([]);
    await send(await send(used, 'ROLLBACK'), 'DELETE FROM parent', on);
    expect([await valueOf(connect('a'), 'SELECT count(*) FROM parent'), await children()]).toEqual([0, 3]);
  });

  it('are refused what could cascade after an ON that may be meant for them', async () => {
    const own = stream('b', 'gateway');
    await own(off);
    await connect('a').execute(on);
    const refusal = 'another connection of the token has reset';
    await expect(own('DELETE FROM tag', ...rebuild('next'))).rejects.toThrow(refusal);
    for (const sql of ['DELETE FROM parent', 'REPLACE INTO parent VALUES (1)', 'DROP TABLE parent'])
      await expect(own(sql)).rejects.toThrow(refusal);
    await own('INSERT INTO parent VALUES (4)', 'DELETE FROM tag');
    await expect(own('INSERT INTO child VALUES (9, 9)')).rejects.toThrow('FOREIGN KEY');
    expect(await children()).toBe(3);
    await own(`${on}; DELETE FROM parent`);
    expect(await children()).toBe(0);
  });

  it('with a stream for each statement are refused a rebuild that would cascade', async () => {
    const [client, other] = [connect('gateway'), connect('b')];
    const statements = rebuild('parent_tmp');
    await client.execute(off);
    await other.migrate([]);
    await expect(client.batch(statements)).rejects.toThrow('another migration');
    for (const sql of statements.slice(0, 2)) await client.execute(sql);
    await expect(client.execute('DROP TABLE parent')).rejects.toThrow('another migration');
    for (const sql of [off, ...statements.slice(2), on]) await client.execute(sql);
    expect(await children()).toBe(3);
  });
});

it("applies an ordinary token's unused OFF to the whole batch that drops a parent, as a file does", async () => {
  const file = createClient({ url: `file:${cluster.path('unused.db')}` });
  await reset(file);
  const batch = ['DROP TABLE parent', 'UPDATE OR REPLACE child SET id = 6, p = 1 WHERE id = 1'];
  for (const client of [file, connect('b', { authToken: 'loader' })]) {
    await expect(client.batch(batch)).rejects.toThrow('no such table: main.parent');
    await client.execute(off);
    await client.batch(batch);
  }
  expect(await contentOf(connect('a'))).toEqual(await contentOf(file));
  file.close();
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
