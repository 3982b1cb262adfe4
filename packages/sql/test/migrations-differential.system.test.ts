// The SQL that migration tools send has the same result over the network, where each call opens a stream, as on one connection to a file.
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { type Client, createClient } from '@libsql/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { sqlite } from '../src/node.ts';
import { serveSql, type SqlServer } from '../src/node/server.ts';

const cluster = new TestCluster((dir) => ({ database: sqlite({ dir }) }));
let files = 0;
let manager: ClusterNetworkManager;
let server: SqlServer;
beforeAll(async () => {
  manager = await cluster.startNode('n');
  server = await serveSql(manager, {
    bind: '127.0.0.1:0',
    token: 'ordinary',
    tokens: { tool: 'shared' },
    sharedPragmas: ['tool'],
  });
  cluster.defer(() => server.close());
});
afterAll(() => cluster.stop());

const [off, on] = ['PRAGMA foreign_keys = OFF', 'PRAGMA foreign_keys = ON'];
const extras = Array.from('abcdefgh', (letter) => `extra_${letter}`);
const key = 'id INTEGER PRIMARY KEY';
const schema = `
  CREATE TABLE shops (${key}, note TEXT); INSERT INTO shops VALUES (1, NULL), (2, NULL), (3, 'gift');
  CREATE TABLE items (${key}, shop REFERENCES Shops ON DELETE CASCADE); INSERT INTO items VALUES (1, 1), (2, 2), (3, 3);
  CREATE TABLE tags (${key}, shop REFERENCES shops ON DELETE SET NULL); INSERT INTO tags VALUES (1, 1);`;
const orphan = 'INSERT INTO items VALUES (4, 99)';

const copy = (table: string, to: string, column = "note TEXT DEFAULT ''", values = '*'): string[] => [
  `CREATE TABLE ${to} (${key}, ${column})`,
  `INSERT INTO ${to} SELECT ${values} FROM ${table}`,
];
const swap = (table: string, from: string): string[] => [
  `DROP TABLE ${table}`,
  `ALTER TABLE ${from} RENAME TO ${table}`,
];
const rebuild = (table: string, via: string, column?: string, values?: string): string[] => [
  ...copy(table, via, column, values),
  ...swap(table, via),
];
const parked = (table: string, id: string, column: string): string[] => [
  `CREATE TEMPORARY TABLE a${table} (${id}, value)`,
  `INSERT INTO a${table} SELECT * FROM ${table}`,
  `DROP TABLE ${table}`,
  `CREATE TABLE ${table} (${id}, ${column})`,
  `INSERT INTO ${table} SELECT * FROM a${table}`,
  `DROP TABLE a${table}`,
];

interface Migration {
  /** Further tables and rows, loaded with foreign keys off. */
  readonly given?: string;
  /** What the tool sends before `OFF`. */
  readonly before?: readonly string[];
  readonly statements: readonly string[];
  /** A temporary table needs a transaction. */
  readonly isAtomic?: true;
}

const migrations: Record<string, Migration> = {
  'Drizzle changes a column': { statements: rebuild('shops', '__new_shops') },
  'MikroORM changes a column': { statements: rebuild('shops', 'shops__temp_alter') },
  'Kysely changes a column': { statements: rebuild('shops', 'next_shops') },
  'Prisma removes a model': {
    statements: ['DROP TABLE shops', ...rebuild('items', 'new_items', 'name', 'id, NULL')],
  },
  'Alembic removes a model': {
    statements: [
      'DROP TABLE shops',
      ...rebuild('items', '_alembic_tmp_items', 'shop'),
      ...rebuild('tags', '_alembic_tmp_tags', 'shop'),
    ],
  },
  'EF Core changes nine tables': {
    given: extras
      .map((name) => `CREATE TABLE ${name} (${key}, note); INSERT INTO ${name} VALUES (7, 'x');`)
      .join(''),
    before: ['shops', ...extras].flatMap((name) => copy(name, `ef_temp_${name}`)),
    statements: ['shops', ...extras].flatMap((name) => swap(name, `ef_temp_${name}`)),
  },
  'EF Core makes a column required': {
    before: copy('shops', 'ef_temp_shops', 'note TEXT NOT NULL', "id, ifnull(note, '')"),
    statements: swap('shops', 'ef_temp_shops'),
  },
  'Rails parks the rows in a temporary table': {
    statements: parked('shops', key, 'note TEXT'),
    isAtomic: true,
  },
  'the parent of an orphan is rebuilt': { given: orphan, statements: rebuild('shops', 'scratch') },
  'the table of an orphan is rebuilt': {
    given: orphan,
    statements: rebuild('items', 'new_items', 'shop REFERENCES Shops'),
  },
  'the key of an orphan is spelled differently': {
    given: orphan,
    statements: rebuild('items', '_alembic_tmp_items', 'shop REFERENCES "shops"'),
  },
  'an orphan is parked in a temporary table': {
    given: orphan,
    statements: parked('items', key, 'shop REFERENCES Shops'),
    isAtomic: true,
  },
};

type Send = (client: Client, statements: readonly string[]) => Promise<unknown>;

const oneByOne = async (
  target: { execute(sql: string): Promise<unknown> },
  statements: readonly string[],
): Promise<void> => {
  for (const sql of statements) await target.execute(sql);
};

const ways: Record<string, Send> = {
  'statement by statement': (client, statements) => oneByOne(client, [off, ...statements, on]),
  async 'as a batch'(client, statements) {
    await client.execute(off);
    await client.batch([...statements]);
    await client.execute(on);
  },
  async 'as a transaction'(client, statements) {
    await client.execute(off);
    const transaction = await client.transaction();
    await oneByOne(transaction, statements)
      .then(() => transaction.commit())
      .finally(() => transaction.close());
    await client.execute(on);
  },
  'through migrate()': (client, statements) => client.migrate([...statements]),
  // As Prisma writes it.
  'as a script with PRAGMAs around each part': (client, statements) =>
    client.executeMultiple(
      [off, ...statements, on]
        .join(';')
        .replace('DROP TABLE shops;CREATE TABLE new_', `DROP TABLE shops;${on};${off};CREATE TABLE new_`),
    ),
};

/** The definition and the rows of every table. */
async function contentOf(client: Client): Promise<unknown[]> {
  const { rows } = await client.execute(
    "SELECT name, sql FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*' ORDER BY name",
  );
  const tables = await client.batch(
    rows.map(({ name }) => `SELECT * FROM ${name as string} ORDER BY 1`),
    'read',
  );
  return rows.map(({ sql }, at) => [sql, tables[at]?.rows.map((row) => Array.from(row))]);
}

/** These need a token in `sharedPragmas`. */
const exactMigrations: Record<string, Migration> = {
  'a parent is emptied and refilled': {
    statements: ['DELETE FROM shops', "INSERT INTO shops VALUES (1, 'new')"],
  },
  'a rebuild leaves an orphan': { statements: [...rebuild('shops', 'new_shops'), orphan] },
  'the old table is renamed first': {
    statements: [
      'PRAGMA legacy_alter_table = ON',
      'ALTER TABLE shops RENAME TO old',
      ...copy('old', 'shops'),
      'DROP TABLE old',
      'PRAGMA legacy_alter_table = OFF',
    ],
  },
};

describe.each([
  ['ordinary', migrations],
  ['shared', { ...migrations, ...exactMigrations }],
])('%s token', (authToken, all) => {
  describe.each(Object.entries(all))('%s', (_, { given = '', before = [], statements, isAtomic }) => {
    it.each(Object.entries(ways).slice(isAtomic ? 1 : 0))('%s', async (__, send) => {
      const file = createClient({ url: `file:${cluster.path(`${++files}.db`)}` });
      await file.executeMultiple([off, schema, given, on, ...before].join(';'));
      await send(file, statements);

      const { rows } = await manager.query(
        "SELECT 'DROP ' || type || ' ' || name || ';' FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*'",
      );
      await manager.query(`${off}; PRAGMA foreign_key_check = OFF; ${rows.join('')} ${schema} ${given}`);
      const client = createClient({ url: server.url, authToken });
      await client.batch([...before]);
      await send(client, statements);
      expect(await contentOf(client)).toEqual(await contentOf(file));
      file.close();
    });
  });
});
