import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { importSql, sqlite } from '../src/node.ts';

const folder = mkdtempSync(join(tmpdir(), 'sql-import-'));
let manager: ClusterNetworkManager;
beforeAll(async () => {
  manager = await ClusterNetworkManager.create({
    nodeId: 'n',
    voters: ['n'],
    database: sqlite({ dir: join(folder, 'n') }),
    logger: silentLogger,
  });
  await manager.start();
});
afterAll(async () => {
  await manager.stop();
  rmSync(folder, { recursive: true });
});

/** As `sqlite3 .dump` writes it: orders refer to customers, which come later. */
const dump = (count: number): string =>
  [
    'PRAGMA foreign_keys=OFF;',
    'BEGIN TRANSACTION;',
    'CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT, customer INTEGER REFERENCES customers(id), note TEXT, photo BLOB);',
    ...Array.from(
      { length: count },
      (_, i) =>
        `INSERT INTO orders VALUES(${i + 1},1,replace('${'a;b '.repeat(60)}\\n','\\n',char(10)),X'00ff');`,
    ),
    'CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT);',
    "INSERT INTO customers VALUES(1,'Zoë O''Neil');",
    `INSERT INTO sqlite_sequence VALUES('orders',${count});`,
    "CREATE TRIGGER no_less BEFORE UPDATE ON orders BEGIN SELECT RAISE(ABORT, 'less; than nothing'); END;",
    'COMMIT;',
    '',
  ].join('\r\n');

it('loads a dump as it is, and goes on after an interruption with the same script', async () => {
  const bytes = Buffer.from(`\uFEFF${dump(4000)}`);
  async function* stream(failsAt = Infinity): AsyncGenerator<Uint8Array> {
    // Pieces that end within characters.
    for (let at = 0; at < bytes.length; at += 65_537) {
      if (at > failsAt) throw new Error('the cable was pulled');
      yield bytes.subarray(at, at + 65_537);
    }
  }
  const loaded: number[] = [];
  const onProgress = ({ statements }: { readonly statements: number }): void => void loaded.push(statements);
  await expect(importSql(manager, stream(700_000), { onProgress })).rejects.toThrow('the cable');
  const before = Number((await manager.query('SELECT count(*) FROM orders')).rows[0]?.[0]);
  expect([loaded.length > 0, before > 0, before < 4000]).toEqual([true, true, true]);
  const other = dump(4000).replace('VALUES(1500,1', 'VALUES(1500,2');
  await expect(importSql(manager, other)).rejects.toThrow('differs after');
  expect(await importSql(manager, stream())).toMatchObject({ statements: 4008 });
  const sums =
    'SELECT count(*), sum(id), sum(length(note)), hex(max(photo)), (SELECT name FROM customers) FROM orders';
  expect((await manager.query(sums)).rows).toEqual([[4000, 8_002_000, 964_000, '00FF', "Zoë O'Neil"]]);
  const { rows } = await manager.query('SELECT name FROM sqlite_schema ORDER BY name');
  expect(rows.flat()).toEqual(['customers', 'no_less', 'orders', 'sqlite_sequence']);
  await manager.query(
    "INSERT INTO orders (customer) VALUES (1); INSERT INTO customers (name) VALUES ('ben')",
  );
  await expect(manager.query('INSERT INTO orders (customer) VALUES (77)')).rejects.toThrow('FOREIGN KEY');
});

it('loads full-text tables with their text, and builds an index over another table anew', async () => {
  // As `sqlite3 .dump` writes them.
  const schema = (name: string, args: string): string =>
    `INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','${name}','${name}',0,'CREATE VIRTUAL TABLE ${name} USING fts5(${args.replaceAll("'", "''")})');
     CREATE TABLE IF NOT EXISTS '${name}_data'(id INTEGER PRIMARY KEY, block BLOB);
     INSERT INTO ${name}_data VALUES(1,X'020300');`;
  await importSql(
    manager,
    `CREATE TABLE posts(id INTEGER PRIMARY KEY, title);
     INSERT INTO posts VALUES(5,'running dogs');
     PRAGMA writable_schema=ON;
     ${schema('docs', "title, body UNINDEXED, tokenize = 'porter'")}
     CREATE TABLE IF NOT EXISTS 'docs_content'(id INTEGER PRIMARY KEY, c0, c1);
     INSERT INTO docs_content VALUES(5,'running dogs','it''s one');
     INSERT INTO docs_content VALUES(9,'cats','two');
     ${schema('over_posts', "title, content='posts', content_rowid='id'")}
     CREATE VIRTUAL TABLE direct USING fts5(title);
     CREATE TABLE IF NOT EXISTS 'direct_data'(id INTEGER PRIMARY KEY, block BLOB);
     PRAGMA writable_schema=OFF;`,
  );
  const { rows } = await manager.query(
    "SELECT rowid, body FROM docs WHERE docs MATCH 'run' UNION ALL SELECT rowid, title FROM over_posts WHERE over_posts MATCH 'dogs'",
  );
  expect(rows).toEqual([
    [5, "it's one"],
    [5, 'running dogs'],
  ]);
  await expect(importSql(manager, "CREATE VIRTUAL TABLE e USING fts5(a, content='')")).rejects.toThrow(
    'contentless',
  );
});

it('says at which statement the database has refused a script, and what to do', async () => {
  await expect(
    importSql(manager, 'CREATE TABLE a (b UNIQUE); INSERT INTO a VALUES (1); INSERT INTO a VALUES (1);'),
  ).rejects.toMatchObject({
    code: 'SQL_REJECTED',
    message: expect.stringMatching(/^Line 1 of the script .*a\.b/) as string,
    advice: expect.stringContaining('same script') as string,
  });
  await expect(importSql(manager, 'SQLite format 3\0\u0010')).rejects.toThrow('a SQLite database file');
  await expect(importSql(manager, 7 as never)).rejects.toMatchObject({ code: 'SQL_ARGUMENT_INVALID' });
});
