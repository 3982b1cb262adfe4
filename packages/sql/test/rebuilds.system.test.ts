// Table rebuilds by a client that opens a stream for each call.
import { toPromise } from '@cluster/core';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { type Client, createClient } from '@libsql/client';
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { sqlite } from '../src/node.ts';
import { ClusterAccess, hostOf } from '../src/node/clients/cluster.ts';
import { type PragmaRecord, statusOf, withEvent } from '../src/node/clients/rebuilds/pragma-record.ts';
import { serveSql, type SqlServer } from '../src/node/server.ts';

const cluster = new TestCluster((dir) => ({ database: sqlite({ dir }) }));
let manager: ClusterNetworkManager;
let server: SqlServer;
let client: Client;
beforeAll(async () => {
  manager = await cluster.startNode('n');
  server = await serveSql(manager, { bind: '127.0.0.1:0' });
  cluster.defer(() => server.close());
  client = createClient({ url: server.url });
  await vi.waitFor(() => turnedOff(25), 30_000);
});
afterAll(() => cluster.stop());

async function store(value: object, key = 'sql-pragmas/foreign_keys'): Promise<void> {
  const commit = {
    if: [],
    put: [{ key, value: JSON.stringify(value) }],
    remove: ['sql-pragmas/legacy_alter_table'],
  };
  await toPromise<unknown>((done) => hostOf(manager)?.controlStore?.()?.commit(commit, done));
}

/** As if a stream had sent nothing but `OFF` so long ago. */
function turnedOff(hoursAgo: number): Promise<void> {
  return store(withEvent(null, { kind: 'set', stream: 'a', atMs: Date.now() - hoursAgo * 3_600_000 }) ?? {});
}

/** One request of a stream that stays open. @returns its baton. */
async function post(sql: string, baton: string | null = null): Promise<string> {
  const body = JSON.stringify({ baton, requests: [{ type: 'sequence', sql }] });
  const response = await fetch(`${server.url}/v2/pipeline`, { method: 'POST', body });
  const answer = (await response.json()) as { baton: string; results: unknown };
  expect(answer.results).toMatchObject([{ type: 'ok' }]);
  return answer.baton;
}

beforeEach(async () => {
  const { rows } = await manager.query("SELECT 'DROP ' || type || ' ' || name || ';' FROM sqlite_schema");
  await manager.query(`PRAGMA foreign_keys = OFF; ${rows.join('')}
    CREATE TABLE posts (id INTEGER PRIMARY KEY, title TEXT);
    CREATE TABLE sections (post REFERENCES Posts ON DELETE CASCADE);
    INSERT INTO posts VALUES (1, 'a'), (2, 'b'); INSERT INTO sections VALUES (1), (1), (2)`);
  await turnedOff(25);
});

const off = 'PRAGMA foreign_keys = OFF';
const on = 'PRAGMA foreign_keys = ON';
const dump = `${off}; BEGIN; CREATE TABLE loaded (a); COMMIT`;
const copy = (name: string): string[] => [
  `CREATE TABLE ${name} (id INTEGER PRIMARY KEY, heading TEXT NOT NULL)`,
  `INSERT INTO ${name} SELECT * FROM posts`,
];
const swap = (name: string): string[] => [
  'DROP TABLE IF EXISTS main."POSTS"',
  `ALTER TABLE ${name} RENAME TO posts`,
];
const rebuild = (name: string): string[] => [...copy(name), ...swap(name)];
const sections = async (): Promise<unknown> =>
  (await client.execute('SELECT count(*) FROM sections')).rows[0]?.[0];
async function run(
  statements: readonly string[],
  target: { execute(sql: string): Promise<unknown> } = client,
): Promise<void> {
  for (const sql of statements) await target.execute(sql);
}

const ways: Record<string, (statements: string[]) => Promise<unknown>> = {
  'single statements': run,
  'a batch': (statements) => client.batch(statements),
  'one string': (statements) => client.execute(statements.join(';')),
  'a sequence': (statements) => client.executeMultiple(statements.join(';')),
  'a transaction': async (statements) => {
    const transaction = await client.transaction();
    try {
      await run(['SAVEPOINT migration', ...statements, 'RELEASE migration'], transaction);
      await transaction.commit();
    } finally {
      transaction.close();
    }
  },
};

it.each(Object.entries(ways))('keeps child rows and views in a rebuild by %s', async (_, send) => {
  await run(['CREATE VIEW everything AS SELECT * FROM posts', off]);
  await send(rebuild('scratch'));
  expect(await sections()).toBe(3);
  expect((await client.execute('SELECT heading FROM everything')).rows).toHaveLength(2);
});

it.each(Object.entries(ways))('keeps child rows in a plain DROP TABLE after OFF by %s', async (_, send) => {
  await run([off]);
  await send(['DROP TABLE posts']);
  expect(await sections()).toBe(3);
});

it.each(Object.entries(ways))('refuses a cascade after a dump by %s', async (_, send) => {
  await post(dump);
  await expect(send(['DROP TABLE posts'])).rejects.toThrow('rows of sections');
  await expect(send(['ALTER TABLE posts RENAME TO old', 'DROP TABLE old'])).rejects.toThrow(
    'rows of sections',
  );
  expect(await sections()).toBe(3);
});

it.each<[string, () => Promise<unknown>]>([
  ['no PRAGMA', () => run([])],
  ['ON alone', () => run([on])],
  ['OFF and ON in one request', () => post(`${dump}; ${on}`)],
  ['OFF and ON on one stream', async () => post(on, await post('CREATE TABLE loaded (a)', await post(off)))],
  [
    'OFF and ON on each of two streams',
    async () => {
      for (const baton of [await post(off), await post(dump)]) await post(on, baton);
    },
  ],
])('cascades after %s, whatever other tables hold', async (_, send) => {
  await send();
  await run([...copy('posts_2'), ...copy('posts_tmp'), 'DROP TABLE posts']);
  expect(await sections()).toBe(0);
});

it("ignores another token's OFF", async () => {
  await store(
    withEvent(null, { kind: 'set', stream: 'a', atMs: Date.now() }) ?? {},
    'sql-pragmas/foreign_keys/app2',
  );
  expect((await ClusterAccess.of(manager).pragmas.status('app', 'foreign_keys')).state).toBe('default');
});

it('enforces RESTRICT after a dump, and drops a parent after its child', async () => {
  await run(['CREATE TABLE pins (post REFERENCES posts ON DELETE RESTRICT)', 'INSERT INTO pins VALUES (1)']);
  await post(dump);
  await expect(
    client.batch(['DROP TABLE sections', ...copy('posts_new'), 'DROP TABLE posts']),
  ).rejects.toThrow('FOREIGN KEY');
  await client.batch(['DROP TABLE pins', 'DROP TABLE sections', 'DROP TABLE posts']);
});

it('enforces foreign keys for other writes during a rebuild', async () => {
  await run([off, ...copy('new_posts'), 'DELETE FROM posts WHERE id = 1']);
  await expect(run(['INSERT INTO sections VALUES (9)'])).rejects.toThrow('FOREIGN KEY');
  expect(await sections()).toBe(1);
});

it.each<[string, string, () => Promise<unknown>]>([
  ['a long copy', 'scratch', () => turnedOff(1)],
  ["another process's ON", 'scratch', () => run([on])],
  ["another process's OFF and ON", 'scratch', () => post(`${dump}; ${on}`)],
  ['a record of 0.6', 'scratch', () => store({ atMs: Date.now(), isReset: false })],
  ['a lost PRAGMA', 'new_posts', () => turnedOff(25)],
  ['a lost PRAGMA', 'posts_new', () => turnedOff(25)],
  ['a lost PRAGMA', '__new_posts', () => turnedOff(25)],
])('refuses the DROP after %s beside %s, with advice that works', async (_, name, disturb) => {
  await run([off, ...copy(name)]);
  await disturb();
  await expect(run(swap(name))).rejects.toThrow(/rows of sections.*send PRAGMA foreign_keys = OFF/);
  await run([off, ...swap(name)]);
  expect(await sections()).toBe(3);
});

it('refuses the DROP once the stream of the OFF has written, with advice for a cascade', async () => {
  await post('CREATE TABLE loaded (a)', await post(off));
  await expect(run(['DROP TABLE posts'])).rejects.toThrow('DELETE FROM posts');
  await run(['DELETE FROM posts', 'DROP TABLE posts']);
  expect(await sections()).toBe(0);
});

it('keeps child rows in doubt, for a conventional name and for a batch that replaces its table', async () => {
  await post(dump);
  await run([...rebuild('new_posts'), on]);
  await client.batch(rebuild('scratch'));
  expect(await sections()).toBe(3);
});

it('ends the doubt ten minutes after a write or an ON, and keeps it for streams beyond the limit', () => {
  const set = withEvent(null, { kind: 'set', stream: 'a', atMs: 0 });
  const states = (record: PragmaRecord | null): string =>
    [9, 11, 1439, 1441].map((minutes) => statusOf(record, minutes * 60_000).state).join();
  expect(states(set)).toBe('unused,doubtful,doubtful,default');
  for (const event of [{ kind: 'write', stream: 'a' }, { kind: 'reset' }] as const)
    expect(states(withEvent(set, { ...event, atMs: 1 }))).toBe('doubtful,default,default,default');
  let crowded = set;
  for (let at = 0; at < 100; at++) crowded = withEvent(crowded, { kind: 'write', stream: `s${at}`, atMs: 1 });
  expect([crowded?.streams.length, states(crowded)]).toEqual([16, 'doubtful,doubtful,doubtful,default']);
});

it.each(['__new_posts', 'posts__temp_alter'])(
  'trusts the generated name %s after a long copy',
  async (name) => {
    await turnedOff(1);
    await run(rebuild(name));
    expect(await sections()).toBe(3);
  },
);

it('refuses a rename that relies on the legacy_alter_table of another stream', async () => {
  const statements = [off, 'PRAGMA legacy_alter_table = ON', 'ALTER TABLE posts RENAME TO old'];
  await expect(run(statements)).rejects.toThrow('as one SQL string');
  await run([
    `${statements.join(';')}; CREATE TABLE posts (id INTEGER PRIMARY KEY); INSERT INTO posts SELECT id FROM old; DROP TABLE old`,
  ]);
  expect(await sections()).toBe(3);
});

it('rolls back a transaction whose replay has other results', async () => {
  await run([off]);
  const transaction = await client.transaction();
  await expect(run(['SELECT hex(randomblob(16))', ...rebuild('new_posts')], transaction)).rejects.toThrow(
    'replayed',
  );
  await expect(transaction.commit()).rejects.toThrow('replayed');
  expect(await sections()).toBe(3);
});

it('does not wait for a quorum to record the PRAGMA', async () => {
  const alone = await cluster.startNode('a', { voters: ['a', 'b', 'c'] });
  const { pragmas } = ClusterAccess.of(alone);
  await expect(pragmas.record(null, 'foreign_keys', { kind: 'set', stream: 'a' })).resolves.toBeUndefined();
});
