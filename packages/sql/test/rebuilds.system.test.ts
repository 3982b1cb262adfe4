// Table rebuilds by a client that opens a stream for each call.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger, toPromise } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { type Client, createClient } from '@libsql/client';
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { sqlite } from '../src/node.ts';
import { ClusterAccess, hostOf } from '../src/node/clients/cluster.ts';
import { serveSql, type SqlServer } from '../src/node/server.ts';

const dir = mkdtempSync(join(tmpdir(), 'sql-rebuilds-'));
let manager: ClusterNetworkManager;
let server: SqlServer;
let client: Client;
beforeAll(async () => {
  manager = await ClusterNetworkManager.create({ database: sqlite({ dir }), logger: silentLogger });
  await manager.start();
  server = await serveSql(manager, { bind: '127.0.0.1:0' });
  client = createClient({ url: server.url });
  await vi.waitFor(() => turnedOff(25), 30_000);
});
afterAll(async () => {
  await server.close();
  await manager.stop();
  rmSync(dir, { recursive: true });
});

/** As if foreign keys were last turned off so long ago. */
async function turnedOff(hoursAgo: number): Promise<void> {
  const value = JSON.stringify({ atMs: Date.now() - hoursAgo * 3_600_000, isReset: false });
  const commit = {
    if: [],
    put: [{ key: 'sql-pragmas/foreign_keys', value }],
    remove: ['sql-pragmas/legacy_alter_table'],
  };
  await toPromise<unknown>((done) => hostOf(manager)?.controlStore?.()?.commit(commit, done));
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
  on: { execute(sql: string): Promise<unknown> } = client,
): Promise<void> {
  for (const sql of statements) await on.execute(sql);
}

const ways: Record<string, (statements: string[]) => Promise<unknown>> = {
  'single statements': run,
  'a batch': (statements) => client.batch(statements),
  'one string': (statements) => client.execute(statements.join(';')),
  'a sequence': (statements) => client.executeMultiple(statements.join(';')),
  'a transaction': async (statements) => {
    const transaction = await client.transaction();
    await run(['SAVEPOINT migration', ...statements, 'RELEASE migration'], transaction);
    await transaction.commit();
  },
};

it.each(Object.entries(ways))('keeps child rows and views in a rebuild by %s', async (_, send) => {
  await run(['CREATE VIEW everything AS SELECT * FROM posts', off]);
  await send(rebuild('scratch'));
  expect(await sections()).toBe(3);
  expect((await client.execute('SELECT heading FROM everything')).rows).toHaveLength(2);
});

it.each(Object.entries(ways))('cascades a plain DROP TABLE by %s', async (_, send) => {
  await run([
    off,
    'CREATE TABLE pages (id INTEGER PRIMARY KEY, title TEXT)',
    "INSERT INTO pages VALUES (1, 'x'), (2, 'y')",
  ]);
  await send(['DROP TABLE posts']);
  expect(await sections()).toBe(0);
});

it('enforces foreign keys for other writes during a rebuild', async () => {
  await run([off, ...copy('new_posts'), 'DELETE FROM posts WHERE id = 1']);
  await expect(run(['INSERT INTO sections VALUES (9)'])).rejects.toThrow('FOREIGN KEY');
  expect(await sections()).toBe(1);
});

it.each<[string, () => Promise<void>]>([
  ['a long copy', () => turnedOff(1)],
  ['a lost PRAGMA', () => turnedOff(25)],
  [
    "another process's ON",
    async () => {
      await run(['PRAGMA foreign_keys = ON']);
      const { pragmas } = ClusterAccess.of(manager);
      await vi.waitUntil(async () => (await pragmas.status(null, 'foreign_keys')) === 'doubtful', 20_000);
    },
  ],
])('refuses the DROP after %s, with advice that works', async (_, disturb) => {
  await run([off, ...copy('new_posts')]);
  await disturb();
  await expect(run(swap('new_posts'))).rejects.toThrow(/rows of sections.*drop new_posts/);
  await run(['DROP TABLE new_posts', ...copy('new_posts'), off, ...swap('new_posts')]);
  expect(await sections()).toBe(3);
});

it.each(['__new_posts', 'posts__temp_alter'])(
  'trusts the generated name %s after a long copy',
  async (name) => {
    await turnedOff(1);
    await run(rebuild(name));
    expect(await sections()).toBe(3);
  },
);

it('refuses to drop a table that has a backup only after the PRAGMA', async () => {
  await expect(run([off, 'CREATE TABLE saved AS SELECT * FROM posts', 'DROP TABLE posts'])).rejects.toThrow(
    'refused',
  );
  await turnedOff(25);
  await run(['DROP TABLE posts']);
  expect(await sections()).toBe(0);
});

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
  const database = sqlite({ dir: join(dir, 'minority') });
  const alone = await ClusterNetworkManager.create({
    nodeId: 'a',
    voters: ['a', 'b', 'c'],
    database,
    logger: silentLogger,
  });
  await alone.start();
  await expect(ClusterAccess.of(alone).pragmas.change(null, 'foreign_keys')).resolves.toBeUndefined();
  await alone.stop();
});
