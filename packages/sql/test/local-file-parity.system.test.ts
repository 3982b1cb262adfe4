// What libSQL clients get from a node, compared with what they get from a local file.
import { brokenConstraint } from '@cluster/core';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { type Client, createClient, type LibsqlError } from '@libsql/client';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { libsqlClient, sqlite } from '../src/node.ts';
import { serveSql, type ServeSqlOptions } from '../src/node/server.ts';

const cluster = new TestCluster((dir) => ({ database: sqlite({ dir }) }));
let file: Client;
let manager: ClusterNetworkManager;
beforeAll(async () => {
  file = createClient({ url: `file:${cluster.path('local.db')}` });
  cluster.defer(() => file.close());
  manager = await cluster.startNode('n');
});
afterAll(() => cluster.stop());

async function connect(scheme: string, options: ServeSqlOptions = {}): Promise<Client> {
  const server = await serveSql(manager, { bind: '127.0.0.1:0', allowAnonymous: true, ...options });
  const client = createClient({ url: server.url.replace('http', scheme) });
  onTestFinished(() => {
    client.close();
    return server.close();
  });
  return client;
}

async function storeCutText(client: Client): Promise<readonly unknown[]> {
  const cut = '👍 good 👍'.slice(1, -1);
  await client.executeMultiple(`DROP TABLE IF EXISTS t; CREATE TABLE t (a); INSERT INTO t VALUES ('${cut}')`);
  await client.execute({ sql: 'INSERT INTO t VALUES (?)', args: [cut] });
  await client.batch([{ sql: `INSERT INTO t VALUES (:cut), ('${cut}')`, args: { cut } }], 'write');
  const { rows } = await client.execute({ sql: 'SELECT hex(a) FROM t WHERE a = ?', args: [cut] });
  return rows.map((row) => row[0]);
}

it.each(['http', 'ws', 'in process'])(
  '%s: text that is cut inside an emoji is stored and found',
  async (way) => {
    const stored = await storeCutText(way === 'in process' ? libsqlClient(manager) : await connect(way));
    expect(stored).toHaveLength(4);
    expect(stored).toEqual(await storeCutText(file));
  },
);

async function violations(client: Client): Promise<readonly LibsqlError[]> {
  await client.executeMultiple(
    'DROP TABLE IF EXISTS t; CREATE TABLE t (a UNIQUE NOT NULL CHECK (a > 0)); INSERT INTO t VALUES (1)',
  );
  const errors: LibsqlError[] = [];
  const keep = (error: unknown): void => void errors.push(error as LibsqlError);
  for (const rest of ['(1)', '(1) RETURNING a', '(NULL)', '(0)']) {
    const sql = `INSERT INTO t VALUES ${rest}`;
    await client.execute(sql).catch(keep);
    await client.batch([sql], 'write').catch(keep);
    await client.executeMultiple(sql).catch(keep);
  }
  return errors;
}

it.each(['http', 'ws'])(
  '%s: errors have the extended code only with `extendedErrorCodes`',
  async (scheme) => {
    const local = await violations(file);
    const usual = await violations(await connect(scheme));
    const extended = await violations(await connect(scheme, { extendedErrorCodes: true }));
    expect(usual.map(({ code }) => code)).toEqual(Array(12).fill('SQLITE_CONSTRAINT'));
    expect(extended.map(({ code }) => code)).toEqual(local.map(({ extendedCode }) => extendedCode));
    expect(extended.map(brokenConstraint)).toEqual(usual.map(brokenConstraint));
  },
);

it.each([
  "SELECT seq, name FROM pragma_database_list() WHERE name <> 'temp'",
  'SELECT count(*) > 0 FROM main.pragma_database_list AS d',
  "SELECT m.name, wr, strict FROM sqlite_master AS m JOIN pragma_table_list(m.name) WHERE m.name LIKE 'listed%' ORDER BY 1",
  "SELECT pragma_table_list.ncol FROM main.pragma_table_list(lower('LISTED') || ')')",
  "SELECT l.name FROM pragma_table_list() l, pragma_table_list(l.name) r WHERE r.wr AND l.schema = 'main'",
  "SELECT name FROM pragma_table_list((SELECT min(name) FROM sqlite_schema WHERE name LIKE 'listed%'))",
  "SELECT name FROM pragma_table_list('_CLUSTER_meta')",
])('answers as a file does, also in a transaction: %s', async (sql) => {
  const answers = async (client: Client): Promise<unknown> => {
    await client.executeMultiple(
      'CREATE TABLE IF NOT EXISTS listed (a INT) STRICT; CREATE TABLE IF NOT EXISTS "listed)" (a PRIMARY KEY, b) WITHOUT ROWID',
    );
    const alone = await client.execute(sql);
    const transaction = await client.transaction('write');
    const within = await transaction.execute(sql);
    await transaction.commit();
    return [alone, within].map(({ columns, rows }) => ({ columns, rows }));
  };
  expect(await answers(await connect('http'))).toEqual(await answers(file));
});

it('reveals no path in `pragma_database_list`', async () => {
  expect((await manager.query('SELECT * FROM pragma_database_list')).rows).toEqual([[0, 'main', '']]);
});
