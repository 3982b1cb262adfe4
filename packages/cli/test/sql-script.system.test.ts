// Each script is run by the real `sqlite3` and by `cluster sql`, on the local node and as a remote client. Their output must be equal.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { silentLogger } from '@cluster/core';
import { createAuthority, issueClientCertificate, issueNodeCertificate } from '@cluster/manager/certificates';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { importSql, sqlite } from '@cluster/sql';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { runCli } from '../src/node/program.ts';

const directory = mkdtempSync(join(tmpdir(), 'sql-script-'));
const at = (name: string): string => join(directory, name);
const local = ['--data', at('data')];
const remote = (clientId: string): string[] => ['--cluster', at(`${clientId}.json`)];

async function cluster(
  args: readonly string[],
  input: string | Buffer = '',
): Promise<{ code: number; out: string; err: string }> {
  const said = { out: '', err: '' };
  const out = (text: string): void => void (said.out += text);
  const err = (text: string): void => void (said.err += text);
  const context = {
    out,
    exactOut: out,
    err,
    input: () => Readable.from([Buffer.from(input)]),
    terminal: null,
    colour: false,
  };
  return { code: await runCli(args, context), ...said };
}

let node: ClusterNetworkManager;
beforeAll(async () => {
  const [clusterName, authority] = ['shop', await createAuthority()];
  node = await ClusterNetworkManager.create({
    clusterName,
    dataDir: at('data'),
    tls: await issueNodeCertificate(authority, { clusterName, nodeId: 'n1' }),
    clients: { web: {}, report: { may: 'read' } },
    database: sqlite({ dir: at('sql') }),
    queryTimeoutMs: 60_000,
    logger: silentLogger,
  });
  await node.start();
  for (const clientId of ['web', 'report']) {
    const tls = await issueClientCertificate(authority, { clusterName, clientId });
    const nodes = [{ nodeId: 'n1', address: node.transportAddress }];
    writeFileSync(at(`${clientId}.json`), JSON.stringify({ clusterName, tls, nodes }));
  }
});
afterAll(async () => {
  await node.stop();
  rmSync(directory, { recursive: true });
});
beforeEach(async () => {
  await importSql(node, 'DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS u; PRAGMA user_version = 0');
});

const rowsOf = async (sql: string): Promise<unknown> => (await node.query(sql)).rows;

const scripts = {
  transactions: `CREATE TABLE t (a);
    BEGIN; INSERT INTO t VALUES (1); SELECT count(*) FROM t; ROLLBACK;
    BEGIN IMMEDIATE; INSERT INTO t VALUES (2); SAVEPOINT s; INSERT INTO t VALUES (3); ROLLBACK TO s; END;
    SAVEPOINT outermost; INSERT INTO t VALUES (4) RETURNING a; RELEASE outermost; VACUUM;
    SELECT a FROM t`,
  pragmas: `PRAGMA foreign_keys = ON; PRAGMA synchronous = OFF; PRAGMA user_version = 7; PRAGMA user_version;
    CREATE TABLE t (id INTEGER PRIMARY KEY); CREATE TABLE u (t REFERENCES t ON DELETE CASCADE);
    INSERT INTO t VALUES (1), (2); INSERT INTO u VALUES (1), (2); DELETE FROM t WHERE id = 1;
    PRAGMA foreign_keys = OFF; DELETE FROM t; PRAGMA foreign_keys; PRAGMA foreign_key_check; PRAGMA table_info(t);`,
  counters: `CREATE TABLE t (id INTEGER PRIMARY KEY, up); INSERT INTO t VALUES (5, NULL), (6, NULL);
    INSERT INTO t (up) VALUES (last_insert_rowid() * 10 + changes()); UPDATE t SET up = up; SELECT changes(), last_insert_rowid();
    SELECT * FROM t;`,
  'a table rebuild': `CREATE TABLE t (id INTEGER PRIMARY KEY); CREATE TABLE u (t REFERENCES t ON DELETE CASCADE);
    INSERT INTO t VALUES (1); INSERT INTO u VALUES (1);
    PRAGMA foreign_keys = OFF; BEGIN; CREATE TEMP TABLE kept AS SELECT * FROM t; DROP TABLE t; CREATE TABLE t (id INTEGER PRIMARY KEY, b);
    INSERT INTO t SELECT id, 2 FROM kept; DROP TABLE kept; COMMIT; PRAGMA foreign_keys = ON; SELECT * FROM t, u;`,
  'triggers, comments and dot commands': `# It's a comment\r\n.bail on\r\nCREATE TABLE t (a); CREATE TABLE u (b); -- not; here\r
    create trigger copies after insert on t begin\r\n insert into u select case when new.a then 'x;y' end;\r\n end;\r
    INSERT INTO t VALUES (1), ('a\r\n.b');\r\n.print done\r\nSELECT hex(a) FROM t; SELECT hex(b) FROM u WHERE b NOTNULL;\r\n.quit\r\nSELECT 1;`,
  'a carriage return': "CREATE TABLE t (a); INSERT INTO t VALUES ('one\rtwo');\nSELECT hex(a) FROM t;\n",
};

describe.skipIf(spawnSync('sqlite3', ['--version']).status !== 0).each([
  ['on the local node', local],
  ['as a client', remote('web')],
])('compared with sqlite3 (skipped if it is not installed), %s', (_where, target) => {
  const sqlite3 = (input: string): string =>
    execFileSync('sqlite3', ['-bail', '-csv', ':memory:'], { input, encoding: 'utf8' });

  it.each(Object.entries(scripts))('a script with %s', async (_name, script) => {
    const [bom, text] = script.includes('\r\n')
      ? ['\uFEFF', `.headers off\r\n${script}`]
      : ['', `.headers off\n${script}`];
    expect(
      await cluster(['sql', '--csv', ...target], Buffer.from(bom + text, bom === '' ? 'utf8' : 'utf16le')),
    ).toEqual({
      code: 0,
      out: sqlite3(text),
      err: '',
    });
  });

  it('a dump with more statements than a transaction of a libSQL client may have', async () => {
    const count = target === local ? 10_050 : 100;
    const dump = sqlite3(`CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a);
      INSERT INTO t SELECT value, 'v' || value FROM generate_series(1, ${count}); CREATE INDEX by_a ON t (a);\n.dump`);
    expect(await cluster(['sql', '--csv', ...target], dump)).toEqual({ code: 0, out: '', err: '' });
    expect(await rowsOf('SELECT count(DISTINCT a), (SELECT max(seq) FROM sqlite_sequence) FROM t')).toEqual([
      [count, count],
    ]);
  }, 120_000);
});

it.each([
  ['an error', 'INSERT INTO t VALUES (1);\nCOMMIT;', /^SQL_REJECTED: Line 3 .*UNIQUE/],
  [
    'a missing COMMIT',
    'INSERT INTO t VALUES (3);',
    /^SQL_NOT_ALLOWED: .*COMMIT of the transaction on line 2/,
  ],
  ['an unknown command', '.read other.sql\nCOMMIT;', /^CLI_USAGE: Line 3 .*\.read/],
])('%s rolls the open transaction back', async (_name, end, error) => {
  const script = `CREATE TABLE t (a UNIQUE); INSERT INTO t VALUES (1);\nBEGIN; INSERT INTO t VALUES (2);\n${end}`;
  expect(await cluster(['sql', ...local], script)).toMatchObject({
    code: 2,
    err: expect.stringMatching(error) as string,
  });
  expect(await rowsOf('SELECT a FROM t')).toEqual([[1]]);
});

it('an argument may have a transaction', async () => {
  const sql = 'BEGIN; CREATE TABLE t (a); INSERT INTO t VALUES (1); COMMIT; PRAGMA user_version = 3';
  expect(await cluster(['sql', ...local, sql])).toMatchObject({ code: 0 });
  expect(await rowsOf('SELECT * FROM t, pragma_user_version')).toEqual([[1, 3]]);
});

it('a connection has the permissions of its client', async () => {
  await node.query('CREATE TABLE t (a)');
  const run = (script: string): Promise<unknown> => cluster(['sql', ...remote('report')], script);
  expect(await run('BEGIN; SELECT * FROM t; COMMIT;')).toMatchObject({ code: 0 });
  for (const script of [
    'BEGIN; INSERT INTO t VALUES (1); COMMIT;',
    'PRAGMA user_version = 1;',
    'BEGIN IMMEDIATE; COMMIT;',
  ])
    expect(await run(script)).toMatchObject({
      code: 2,
      err: expect.stringMatching(/^MANAGER_RIGHT_MISSING/) as string,
    });
});

it('CSV that `sql --csv` prints is imported with the same values', async () => {
  await node.query(`CREATE TABLE t (n INTEGER, text TEXT); CREATE TABLE u (n INTEGER, text TEXT);
    INSERT INTO t VALUES (1, NULL), (2, ''), (NULL, ' a, "b"\r\n\tc'), (9007199254740993, '007')`);
  writeFileSync(at('u.csv.gz'), gzipSync((await cluster(['sql', '--csv', ...local, 'SELECT * FROM t'])).out));
  expect(await cluster(['import', ...local, '--null', '', at('u.csv.gz')])).toEqual({
    code: 0,
    out: `${at('u.csv.gz')}: 4 rows into u\n`,
    err: '',
  });
  expect(await rowsOf('SELECT * FROM u')).toEqual(await rowsOf('SELECT * FROM t'));
});

it('`export` writes no SQLite file under the name of a CSV file', async () => {
  expect(await cluster(['export', at('data'), at('t.csv')])).toMatchObject({
    code: 2,
    err: expect.stringContaining('--csv') as string,
  });
  expect(existsSync(at('t.csv'))).toBe(false);
});
