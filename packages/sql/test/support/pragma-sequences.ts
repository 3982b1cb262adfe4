// Generates calls whose results depend on `foreign_keys` and `legacy_alter_table`.
import { hash } from 'node:crypto';
import type { Client, ResultSet } from '@libsql/client';

const key = 'id INTEGER PRIMARY KEY';
const schema = `
  CREATE TABLE parent (${key}); INSERT INTO parent VALUES (1), (2), (3);
  CREATE TABLE child (${key}, p REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE); INSERT INTO child VALUES (1, 1), (2, 2), (3, 3);
  CREATE TABLE tag (${key}, p REFERENCES parent ON DELETE SET NULL); INSERT INTO tag VALUES (1, 1), (2, 3)`;
const refill = 'INSERT OR IGNORE INTO parent VALUES (1), (2), (3)';
const pragmas = [
  'foreign_keys = OFF',
  'foreign_keys = 0',
  'foreign_keys = ON',
  'legacy_alter_table = ON',
  'legacy_alter_table = OFF',
].map((one) => `PRAGMA ${one}`);
const fragments: readonly (readonly string[])[] = [
  ...pragmas.map((sql) => [sql]),
  ['PRAGMA foreign_keys', 'PRAGMA legacy_alter_table'],
  ['DELETE FROM parent', refill],
  ['REPLACE INTO parent VALUES (1)'],
  ['UPDATE parent SET id = id + 10 WHERE id = 2'],
  ['INSERT INTO child (p) VALUES (99)'],
  [`CREATE TABLE IF NOT EXISTS parent (${key})`, refill, 'INSERT INTO child (p) VALUES (1), (2)'],
  ['CREATE VIEW IF NOT EXISTS ids AS SELECT id FROM parent'],
  ['DROP VIEW IF EXISTS ids'],
  ['DROP TABLE parent', `CREATE TABLE parent (${key})`],
  [
    'DROP TABLE IF EXISTS next',
    `CREATE TABLE next (${key})`,
    'INSERT INTO next SELECT * FROM parent',
    'DROP TABLE parent',
    'ALTER TABLE next RENAME TO parent',
  ],
  ['ALTER TABLE parent RENAME TO former', `CREATE TABLE parent (${key})`, refill, 'DROP TABLE former'],
];

const rowsOf = ({ rows }: ResultSet): unknown[] => rows.map((row) => Array.from(row));
const reasonOf = (error: unknown): string => (error as Error).message.replace(/^(?:SQLITE_\w+: )+/, '');

async function oneByOne(
  target: { execute(sql: string): Promise<ResultSet> },
  statements: string[],
): Promise<unknown[]> {
  const results: unknown[] = [];
  for (const sql of statements) results.push(await target.execute(sql).then(rowsOf, reasonOf));
  return results;
}

type Send = (client: Client, statements: string[]) => Promise<unknown>;

const inTransaction =
  (end: 'commit' | 'rollback'): Send =>
  async (client, statements) => {
    const transaction = await client.transaction();
    const results = await oneByOne(transaction, statements);
    await transaction[end]();
    return results;
  };

const ways: Record<string, Send> = {
  execute: oneByOne,
  batch: async (client, statements) => (await client.batch(statements)).map(rowsOf),
  migrate: async (client, statements) => (await client.migrate(statements)).map(rowsOf),
  executeMultiple: (client, statements) => client.executeMultiple(statements.join(';')).then(() => null),
  commit: inTransaction('commit'),
  rollback: inTransaction('rollback'),
};

export async function contentOf(client: Client): Promise<unknown> {
  const objects = await client.execute('SELECT name, type, sql FROM sqlite_schema ORDER BY name');
  const queries = objects.rows
    .filter(({ type }) => type === 'table')
    .map(({ name }) => `SELECT * FROM ${name as string}`);
  return [objects, ...(await client.batch(queries, 'read'))].map(rowsOf);
}

/** Restores the initial tables and settings. */
export async function reset(client: Client): Promise<void> {
  const { rows } = await client.execute("SELECT 'DROP ' || type || ' ' || name AS sql FROM sqlite_schema");
  await client.migrate([...rows.map(({ sql }) => sql as string), ...schema.split(';')]);
  await client.execute('PRAGMA legacy_alter_table = OFF');
}

/** Sends the same calls to an empty file, and to any of the clients of a database that was {@link reset}. */
export async function compareSequence(
  seed: number,
  file: Client,
  clients: readonly Client[],
): Promise<Record<'actual' | 'expected', unknown[]>> {
  let draws = 0;
  const pick = <T>(items: readonly T[]): T =>
    items[hash('sha256', `${seed}/${draws++}`, 'buffer').readUInt32LE() % items.length] as T;
  const [actual, expected]: [unknown[], unknown[]] = [[], []];
  await reset(file);
  for (let call = 0; call < 12; call++) {
    const pragma = pick(pragmas);
    const [way, send] = pick(Object.entries(ways));
    const statements = [...pick(fragments), ...pick(fragments)];
    const run = async (first: Client, second: Client): Promise<unknown> => {
      await first.execute(pragma);
      const result = await send(second, statements).catch(reasonOf);
      return { call: `${pragma}; ${way}: ${statements.join('; ')}`, result, content: await contentOf(first) };
    };
    expected.push(await run(file, file));
    actual.push(await run(pick(clients), pick(clients)));
  }
  return { actual, expected };
}
