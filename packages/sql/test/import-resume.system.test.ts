import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import {
  dumpSqlite,
  importCsv,
  type ImportOptions,
  type ImportResult,
  importSql,
  sqlite,
} from '../src/node.ts';
import { ImportParts } from '../src/node/import/import-parts.ts';
import type { Querying } from '../src/node/import/migrate.ts';
import { DatabaseFile } from '../src/node/sqlite/driver.ts';

const createTable = 'CREATE TABLE t (n INTEGER, note TEXT, text TEXT)';
const cluster = new TestCluster((dir) => ({ database: sqlite({ dir }) }));
let manager: ClusterNetworkManager;
beforeAll(async () => {
  manager = await cluster.startNode('n');
});
afterAll(() => cluster.stop());
beforeEach(async () => {
  await manager.query(
    `DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS u; DROP TABLE IF EXISTS sql_imports; ${createTable}`,
  );
});

const text = 'x'.repeat(1500);
const lines = (line: (n: number) => string, from = 0): string =>
  Array.from({ length: 600 }, (_, n) => `${line(from + n)}\n`).join('');
const csv = (note = 'NA', from = 0): string => `n,note,text\n${lines((n) => `${n},${note},${text}`, from)}`;
const script = (note = 'NA', from = 0): string =>
  lines((n) => `INSERT INTO T VALUES (${n}, '${note}', '${text}');`, from);
const counts = async (): Promise<unknown> =>
  (await manager.query('SELECT count(*), count(DISTINCT n) FROM t')).rows[0];

type Load = (options?: ImportOptions, note?: string, from?: number) => Promise<ImportResult>;

/** Stops after two parts. */
async function interrupt(load: Load): Promise<void> {
  const onProgress: ImportOptions['onProgress'] = ({ statements }) => {
    if (statements > 300) throw new Error('interrupted');
  };
  await expect(load({ onProgress })).rejects.toThrow('interrupted');
}

describe.each<[string, Load]>([
  ['a CSV stream', (options, ...rows) => importCsv(manager, 't', Readable.from([csv(...rows)]), options)],
  ['a script', (options, ...rows) => importSql(manager, script(...rows), options)],
])('the interrupted import of %s', (_format, load) => {
  it('resumes and says so, also after other inserts and a VACUUM', async () => {
    await interrupt(load);
    const [loaded] = (await counts()) as [number];
    await manager.query('INSERT INTO t (n) VALUES (-1)');
    await manager.query('VACUUM');
    expect(await load()).toMatchObject({ resumedAfter: loaded });
    expect(await counts()).toEqual([601, 601]);
    expect((await manager.query('SELECT name FROM sqlite_schema')).rows).toEqual([['t']]);
  });

  it.each([
    ['DELETE FROM t', 600],
    [`DROP TABLE t; ${createTable}`, 600],
    ['DELETE FROM t WHERE n >= 0', 601],
  ])('starts again after %s', async (sql, count) => {
    await manager.query('INSERT INTO t (n) VALUES (-1)');
    await interrupt(load);
    await manager.query(sql);
    expect(await load()).not.toHaveProperty('resumedAfter');
    expect(await counts()).toEqual([count, count]);
  });

  it.each([
    ['DELETE FROM t WHERE n = 7', 600],
    ['UPDATE t SET n = n + 1000', 601],
  ])('resumes after %s only on request', async (sql, count) => {
    await manager.query('INSERT INTO t (n) VALUES (-1)');
    await interrupt(load);
    await manager.query(sql);
    await expect(load()).rejects.toMatchObject({
      line: expect.stringMatching(
        /cannot resume.*--resume.*--restart.*earlier one imported 3\d\d /,
      ) as string,
      stateChanged: false,
    });
    await load({ unfinished: 'resume' });
    expect(await counts()).toEqual([count, count]);
  });

  it('is checked without recorded counts, as earlier releases left it', async () => {
    await interrupt(load);
    await manager.query('DROP TABLE sql_imports_tables; DELETE FROM t WHERE n = 7');
    await expect(load()).rejects.toThrow('cannot resume');
    await manager.query('DELETE FROM t');
    await load({ unfinished: 'restart' });
    expect(await counts()).toEqual([600, 600]);
  });

  it('blocks an edited input until its rows are removed', async () => {
    await interrupt(load);
    await expect(load({}, 'edited')).rejects.toThrow('already has rows of this input');
    await manager.query('DELETE FROM t');
    expect(await load({}, 'edited')).not.toHaveProperty('warnings');
    expect(await counts()).toEqual([600, 600]);
    await expect(manager.query('SELECT * FROM sql_imports')).rejects.toThrow('no such table');
  });

  it('lets other data into the table only when it is told to, and still resumes', async () => {
    await interrupt(load);
    await expect(load({}, 'NA', 1000)).rejects.toThrow('may have had the same data');
    await load({ unfinished: 'resume' }, 'NA', 1000);
    await load();
    expect(await counts()).toEqual([1200, 1200]);
  });
});

describe('overlapping imports of one file', () => {
  const load: Load = (options) => importCsv(manager, 't', csv(), options);
  const thirdPart = /INTO sql_imports SELECT '\w+', 2,/;
  const removal = /DELETE FROM sql_imports WHERE script/;

  /** An import that is suspended before its first matching statement, while the other work runs. */
  function overlap(statement: RegExp, other: () => Promise<unknown>): Promise<ImportResult> {
    let running: Promise<unknown> | undefined;
    const query: Querying['query'] = async (sql, options) => {
      if (statement.test(sql)) await (running ??= other());
      return manager.query(sql, options);
    };
    return importCsv({ query }, 't', csv());
  }

  it('load no row again after one has finished', async () => {
    await expect(overlap(thirdPart, load)).rejects.toThrow('concurrent import');
    expect(await counts()).toEqual([600, 600]);
    expect((await manager.query('SELECT name FROM sqlite_schema')).rows).toEqual([['t']]);
  });

  it('share the work if both begin', async () => {
    await overlap(/INTO sql_imports/, () => interrupt(load));
    expect(await counts()).toEqual([600, 600]);
  });

  it('start again only once after the table was emptied', async () => {
    await interrupt(load);
    await manager.query('DELETE FROM t');
    await overlap(removal, () => interrupt(load));
    expect(await counts()).toEqual([600, 600]);
  });

  it.each([thirdPart, /%references%/])('fail if another caller restarts before %s', async (statement) => {
    const restart: Load = (options) => load({ ...options, unfinished: 'restart' });
    await expect(overlap(statement, () => interrupt(restart))).rejects.toThrow('concurrent import');
  });

  it('keep the record of a later import', async () => {
    await overlap(removal, () => load().then(() => interrupt(load)));
    await load();
    expect(await counts()).toEqual([1200, 600]);
  });
});

it('checks CSV that can be read twice before the first write, and otherwise says how much is loaded', async () => {
  const bad = `${csv()}NA,,\n`;
  for (const input of [bad, Buffer.from(bad), () => Readable.from([bad])])
    await expect(importCsv(manager, 't', input)).rejects.toMatchObject({ stateChanged: false });
  expect(await counts()).toEqual([0, 0]);
  const error = await importCsv(manager, 't', Readable.from([bad])).catch((cause: unknown) => cause);
  const [loaded] = (await counts()) as [number];
  expect(error).toMatchObject({
    stateChanged: true,
    advice: expect.stringContaining(`first ${loaded} rows`) as string,
  });
  await expect(importCsv(manager, 't', bad, { nullText: 'NA' })).rejects.toThrow('already has rows');
  expect(await counts()).toEqual([loaded, loaded]);
});

it('starts a database file again only when all its tables are gone', async () => {
  const path = cluster.path('old.db');
  const old = new DatabaseFile(path);
  old.exec(`BEGIN; CREATE TABLE u (a); ${createTable}; ${script()} COMMIT`);
  old.close();
  const load: Load = (options) => importSql(manager, dumpSqlite(path), options);
  await manager.query('DROP TABLE t');
  await interrupt(load);
  await manager.query('DROP TABLE u');
  await expect(load()).rejects.toThrow('u no longer exists');
  await manager.query('DROP TABLE t');
  await load();
  expect(await counts()).toEqual([600, 600]);
});

it.each([
  'CREATE TABLE u (a); INSERT INTO u VALUES (1), (2); UPDATE u SET a = -a; WITH x AS (SELECT -1) DELETE FROM main.u WHERE a IN x',
  'CREATE TABLE [v w] (a); INSERT INTO "V W" VALUES (1); ALTER TABLE `v w` RENAME TO u',
  'CREATE TABLE u (a UNIQUE, b); INSERT INTO u VALUES (1, 1); INSERT INTO u VALUES (1, 2) ON CONFLICT DO UPDATE SET b = (3)',
  'CREATE TABLE u (a UNIQUE); INSERT OR IGNORE INTO u VALUES (1), (1)',
  'CREATE TABLE u (a UNIQUE ON CONFLICT IGNORE); INSERT INTO u VALUES (1), (1)',
  'CREATE TABLE u (a); CREATE TRIGGER x AFTER INSERT ON u BEGIN UPDATE u SET a = 2; END; INSERT INTO u VALUES (1)',
  "CREATE TABLE u (a INTEGER PRIMARY KEY, b REAL, c TEXT, d); INSERT INTO u VALUES (NULL, '1.50', 2.0, random())",
  "CREATE VIRTUAL TABLE u USING fts5(a); INSERT INTO u VALUES ('a'); INSERT INTO u (u) VALUES ('optimize')",
  'CREATE TEMP TABLE v AS SELECT 1 AS a; CREATE TABLE u AS SELECT * FROM v; DROP TABLE v',
])('resumes only while the rows remain of: %s', async (start) => {
  const load: Load = (options) => importSql(manager, `${start};\n${script()}`, options);
  await interrupt(load);
  await interrupt(load);
  await manager.query('DELETE FROM u');
  await expect(load()).rejects.toThrow('u has 0 rows');
});

it('does not repeat an UPDATE because another table was emptied', async () => {
  await manager.query('CREATE TABLE u (a); INSERT INTO u VALUES (1)');
  const load: Load = (options) => importSql(manager, `UPDATE u SET a = a + 1;\n${script()}`, options);
  await interrupt(load);
  await manager.query('DELETE FROM t');
  await expect(load()).rejects.toThrow('cannot resume');
});

it('does not start again because a view that forwards its rows is empty', async () => {
  await manager.query(`CREATE VIEW inbox AS SELECT * FROM t WHERE 0;
    CREATE TRIGGER forward INSTEAD OF INSERT ON inbox BEGIN INSERT INTO t (n) VALUES (new.n); END`);
  const load: Load = (options) => importCsv(manager, 'inbox', csv(), options);
  await interrupt(load);
  await expect(load()).rejects.toThrow('cannot resume');
  await manager.query('DROP VIEW inbox');
});

it('notices that a large blob of the loaded input has changed', async () => {
  const withBlob = (hex: string): string =>
    `CREATE TABLE u (a); INSERT INTO u VALUES (X'${hex.repeat(40_000)}');${script()}`;
  await interrupt((options) => importSql(manager, withBlob('00'), options));
  await expect(importSql(manager, withBlob('01'))).rejects.toThrow('differs');
});

it.each([
  ['0.4', "'t'", 't'],
  ['0.5 to 0.10', '1', 1],
])(
  'finishes a CSV import of %s with the rules of that release, and says so',
  async (release, literal, note) => {
    const earlier = `CREATE TABLE IF NOT EXISTS "u" ("n" TEXT, "note" TEXT, "text" TEXT)\n${lines((n) => `INSERT INTO "u" ("n","note","text") VALUES('${n}',${literal},'${text}')`)}`;
    const [{ sql } = { sql: '' }] = new ImportParts(false).add(
      earlier.split('\n').map((one) => ({ sql: one, line: 1 })),
    );
    const digest = createHash('sha256').update(sql).digest('hex');
    await manager.query(`CREATE TABLE u (n INTEGER, note BOOLEAN, text TEXT); ${sql};
    CREATE TABLE sql_imports (script TEXT, part INTEGER, digest TEXT, PRIMARY KEY (script, part));
    INSERT INTO sql_imports VALUES ('${digest}', 0, '${digest}')`);
    // Only the part that is not loaded yet has values that this release reads differently.
    const { warnings } = await importCsv(manager, 'u', `${csv('t')}\n-1,t, last \n-2.000,t,${text}\n`);
    expect(warnings).toContainEqual(expect.stringContaining(`rules of ${release}`));
    expect((await manager.query('SELECT count(*), count(DISTINCT n) FROM u')).rows).toEqual([[602, 602]]);
    expect((await manager.query('SELECT note, text FROM u WHERE n = -1')).rows).toEqual([[note, 'last']]);
  },
);
