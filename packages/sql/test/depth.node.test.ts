// Without threads: a statement that gets past a check overflows the stack of this process.
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { mayExtendChain } from '../src/node/admission/depth-admission.ts';
import { dumpSqlite, stripInternalTables } from '../src/node/import/sqlite-file.ts';
import { checkStatement, DepthCheck, isShallow } from '../src/node/sqlite/depth/depth-check.ts';
import { outlineOf } from '../src/node/sqlite/depth/outline.ts';
import { SchemaGraph } from '../src/node/sqlite/depth/schema-graph.ts';
import { StoredSchema } from '../src/node/sqlite/depth/stored-schema.ts';
import { DatabaseFile } from '../src/node/sqlite/driver.ts';
import { chain, nested, deepQueries, generatedColumns, times } from './support/deep-sql.ts';
import { type StoredReplica, storedReplicas } from './support/stored-replica.ts';

const { replicaIn } = storedReplicas();
const tooDeep = /nested too deeply/;
const check = (sql: string) => (): void => checkStatement(outlineOf(sql));

async function started(name = 'a'): Promise<StoredReplica> {
  const replica = replicaIn(name);
  replica.database.rules.raise(replica.database.rules.newest);
  await replica.write('CREATE TABLE t (x); INSERT INTO t VALUES (7)');
  return replica;
}

/** `replica.write` alone applies an entry that another release has admitted. */
async function submit(replica: StoredReplica, sql: string): Promise<unknown> {
  await replica.database.admitWrite(sql);
  return replica.write(sql);
}

const view = (at: number): string => `CREATE VIEW v${at} AS ${nested(3000, at === 0 ? 't' : `v${at - 1}`)}`;

it.each(Object.entries(deepQueries))('the depth of %s is limited', (_name, make) => {
  expect(check(make(1000))).not.toThrow();
  expect(check(make(14_000))).toThrow(tooDeep);
});

const insert = (row: (at: number) => string): string => `INSERT INTO t VALUES ${times(15_000, row)}`;

it.each(
  Object.entries({
    '3,000 CTEs with expressions': () =>
      chain(3000, '(SELECT abs(x) + 1 AS x FROM @ WHERE x > 0 AND x % 2 = 1)'),
    'CTEs that are each read twice': () => chain(14, '(SELECT x / (SELECT sum(x) FROM @) AS x FROM @)'),
    '3,000 materialized CTEs': () =>
      chain(3000, 'MATERIALIZED (SELECT round((x * 31 + 7) % 1000 / 3) AS x FROM @)'),
    'independent CTEs': () => chain(15_000, '(SELECT x FROM t)'),
    'literal rows': () => insert((at) => `(-${at}, 'it''s (', x'00', NULL)`),
    'rows of a dump': () =>
      insert((at) => (at % 3 === 0 ? "(replace('a', 'b', char(10)), CAST(1 AS TEXT))" : '(1, 2)')),
    'casts to a type of several words': () =>
      insert((at) => (at % 3 === 2 ? '(CAST(1 AS DOUBLE PRECISION))' : '(1)')),
    'rows with subqueries': () => insert((at) => `((SELECT x FROM t WHERE x = ${at} AND 1), random())`),
    'a list in a union': () => `${insert(() => '(1)')} UNION SELECT 2`,
    'an IN list': () => `SELECT 1 WHERE 1 IN (${times(15_000, (at) => `-${at}`)})`,
    'a CASE': () => `UPDATE t SET x = CASE ${times(15_000, (at) => `WHEN x = ${at} THEN x + 1`, ' ')} END`,
    'a chain in a string': () => `SELECT '${chain(15_000)}'`,
    'independent generated columns': () =>
      `CREATE TABLE g (a, ${times(1900, (at) => `a${at} AS (a${' + 1'.repeat(9)})`)})`,
  }),
)('a large statement with %s is accepted', (_name, make) => {
  expect(check(make())).not.toThrow();
});

it.each([
  'SELECT coalesce(max(x), 0) + 1 AS x FROM @',
  'SELECT round(coalesce(sum(x), 0) * 2 + 1) % 97 AS x FROM @ WHERE x >= 0',
  'SELECT DISTINCT CASE WHEN x % 2 = 0 THEN x / 2 ELSE x * 3 + 1 - 2 END AS x FROM @',
  'SELECT (max(p.x) * 3 + t.x) % 97 AS x FROM @ p JOIN t ON t.x > 0 WHERE p.x >= 0 GROUP BY t.x',
  'SELECT (x * 3 + 1) % 97 - 1 AS x FROM @ LIMIT 5',
])('a chain of 3,000 times %s is accepted', (link) => {
  expect(check(chain(3000, `(${link})`))).not.toThrow();
});

it('a short query is refused if its condition would be pushed down too far', async () => {
  const replica = await started();
  await submit(
    replica,
    `CREATE VIEW v AS ${chain(150, `(SELECT DISTINCT x${' + 1'.repeat(100)} AS x FROM @)`)}`,
  );
  expect(await replica.rows('SELECT x FROM v')).toEqual([[15_007]]);
  await expect(replica.rows('SELECT x FROM v WHERE x > 0')).rejects.toThrow(tooDeep);
});

it('an insert of literal rows is not parsed, unless it may hide a chain', () => {
  const rows = insert((at) => `(${at}, 'tea with milk', ?)`);
  const skips = (sql: string): boolean => isShallow(sql, () => new SchemaGraph());
  for (const end of ['', ';', ' ON CONFLICT DO NOTHING RETURNING x']) expect(skips(rows + end)).toBe(true);
  for (const end of [`; ${chain(1)}`, ` RETURNING (${chain(1)})`, ' UNION ALL VALUES (1)', ', (random())'])
    expect(skips(rows + end)).toBe(false);
  expect(skips(`INSERT INTO t ${chain(1)} UNION VALUES (1)`)).toBe(false);
});

it('constant rows are applied in any number, and a long mix with other rows has to be split', async () => {
  const replica = await started();
  const mixed = (row: string): string => insert((at) => (at % 3 === 2 ? row : '(NULL)'));
  for (const row of ['(CAST(1 AS UNSIGNED BIG INT))', '(1 IS DISTINCT FROM 2)'])
    await submit(replica, mixed(row));
  expect(await replica.rows('SELECT count(*) FROM t')).toEqual([[30_001]]);
  for (const row of ['(CURRENT_TIMESTAMP)', '(CAST(1 AS DOUBLE PRECISION) + random())'])
    await expect(submit(replica, mixed(row))).rejects.toThrow(/nested too deeply .* split it/);
});

it('renaming a table back and forth does not multiply its definitions', () => {
  const stored = new StoredSchema(() => [generatedColumns(1)]).load();
  const batch = new DepthCheck(() => stored);
  for (let round = 0; round < 5; round++)
    for (const rename of ['g RENAME TO h', 'h RENAME TO g']) batch.take(outlineOf(`ALTER TABLE ${rename}`));
  expect(['g', 'h'].map((name) => batch.graph().definitionsOf(name).length)).toEqual([1, 1]);
});

it.each([
  ['CREATE/* c */VIEW v AS SELECT 1', true],
  ['CREATE -- c\n VIEW v AS SELECT 1', true],
  ['CREATE TABLE views (x)', false],
])('whether %j waits for the latest schema is %s', (sql, waits) => {
  expect(mayExtendChain({ steps: [{ kind: 'sql', sql, params: [] }] })).toBe(waits);
});

it('reads, streams, descriptions and writes are refused', async () => {
  const replica = await started();
  const sql = nested(25_000);
  await expect(replica.rows(sql)).rejects.toMatchObject({
    code: 'SQL_REJECTED',
    message: expect.stringContaining('25003 levels of queries; the limit is 8000'),
  });
  await expect(replica.rows(`EXPLAIN ${sql}`)).rejects.toThrow(tooDeep);
  await expect(replica.database.rows(sql).next()).rejects.toThrow(tooDeep);
  expect(await replica.database.columnsOf(sql)).toEqual([]);
  for (const write of [
    `INSERT INTO t ${sql}`,
    `CREATE TABLE u AS ${sql}`,
    `CREATE TEMP VIEW u AS ${sql}`,
    `CREATE TRIGGER u AFTER INSERT ON t BEGIN SELECT 1; ${sql}; END`,
    generatedColumns(200),
    times(1000, (at) => `CREATE VIEW w${at} AS SELECT * FROM w${at + 1}`, ';'),
    times(1000, (at) => `CREATE VIRTUAL TABLE f${at} USING fts5(x, content='f${at + 1}')`, ';'),
    `${times(3, view, ';')}; INSERT INTO t SELECT x FROM v2; DROP VIEW v2`,
  ])
    await expect(submit(replica, write)).rejects.toThrow(tooDeep);
});

describe('a chain that is built one statement at a time', () => {
  it.each([
    [0, 1, 2],
    [2, 1, 0],
    [0, 2, 1],
  ])('is refused in the order %i, %i, %i', async (first, second, third) => {
    const replica = await started();
    await submit(replica, view(first));
    await submit(replica, view(second));
    await expect(submit(replica, view(third))).rejects.toThrow(/view v2 would be nested too deeply/);
    await submit(replica, `DROP VIEW v${first}; ${view(third)}`);
  });

  it('is refused while its other links are in flight', async () => {
    const { database } = await started();
    await database.admitWrite(view(0));
    await database.admitWrite(view(1));
    await expect(database.admitWrite(view(2))).rejects.toThrow(tooDeep);
  });

  it('is refused while replacements of its other links are in flight', async () => {
    const replica = await started();
    const replace = async (at: number): Promise<void> =>
      replica.database.admitWrite(`DROP VIEW v${at}; ${view(at)}`);
    await submit(
      replica,
      times(3, (at) => `CREATE VIEW v${at} AS SELECT 1 AS x`, ';'),
    );
    await replace(0);
    await replace(1);
    await expect(replace(2)).rejects.toThrow(tooDeep);
    await submit(replica, 'DROP VIEW v0; CREATE VIEW v0 AS SELECT 2 AS x');
    await expect(replace(2)).rejects.toThrow(tooDeep);
    await replica.write(`DROP VIEW v0; ${view(0)};`);
    await submit(replica, 'DROP VIEW v0');
    await replace(2);
  });

  it('is refused if it consists of generated columns, or ends in a renamed table', async () => {
    const replica = await started();
    await submit(replica, generatedColumns(95));
    await expect(submit(replica, `ALTER TABLE g ADD b AS (a95${' + 1'.repeat(500)})`)).rejects.toThrow(
      tooDeep,
    );
    await submit(replica, `CREATE VIEW v1 AS ${nested(4000, 'v0')}`);
    await expect(submit(replica, 'ALTER TABLE g RENAME TO v0')).rejects.toThrow(tooDeep);
  });
});

describe('an object beyond the limits that is already stored', () => {
  const report = `CREATE VIEW report AS ${nested(25_000)}`;

  it('affects only statements that would compile it, also after a snapshot, and can be dropped', async () => {
    const [source, replica] = [await started(), await started('b')];
    await source.write(report);
    await submit(source, 'INSERT INTO t VALUES (8)');
    await replica.install(source.index, await source.take());
    await submit(
      replica,
      'CREATE VIRTUAL TABLE f USING fts5(x); CREATE VIEW fine AS SELECT x FROM t; INSERT INTO t VALUES (9)',
    );
    expect(await replica.rows('SELECT sum(a.x) FROM fine a, t b')).toEqual([[72]]);
    expect(await replica.rows("SELECT count(*) FROM pragma_table_list WHERE type = 'view'")).toEqual([[2]]);
    const advice = /view report is nested too deeply .* DROP VIEW/;
    await expect(replica.rows('SELECT * FROM report')).rejects.toThrow(advice);
    await expect(replica.rows("SELECT * FROM pragma_table_info('Report')")).rejects.toThrow(advice);
    await expect(submit(replica, 'ALTER TABLE t RENAME TO u')).rejects.toThrow(advice);
    await expect(replica.database.admitWrite('ALTER TABLE t ALTER COLUMN x TO x DEFAULT 1')).rejects.toThrow(
      advice,
    );
    await submit(replica, 'DROP VIEW report');
    await submit(replica, 'ALTER TABLE t RENAME TO u');
  });

  it('is not reached by a query that was compiled before it', async () => {
    const replica = await started();
    await replica.write('CREATE VIEW report AS SELECT x FROM t');
    expect(await replica.rows('SELECT 1; SELECT x FROM report')).toEqual([[7]]);
    await replica.write(`DROP VIEW report; ${report}`);
    await expect(replica.rows('SELECT 1; SELECT x FROM report')).rejects.toThrow(tooDeep);
  });

  it('is not reached through triggers and foreign key actions', async () => {
    const replica = await started();
    await replica.write(`
      CREATE TABLE parent (id PRIMARY KEY); CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE); CREATE TABLE inbox (x);
      CREATE TRIGGER clears AFTER INSERT ON inbox BEGIN DELETE FROM parent; END;
      CREATE TRIGGER deep AFTER DELETE ON child BEGIN ${nested(25_000)}; END`);
    for (const sql of ['INSERT INTO inbox VALUES (1)', 'DROP TABLE parent'])
      await expect(submit(replica, sql)).rejects.toThrow(/trigger deep is nested too deeply/);
    await submit(replica, 'INSERT INTO t VALUES (1)');
    await submit(replica, 'DROP TRIGGER deep; INSERT INTO inbox VALUES (1)');
  });

  it('is exported, but not imported', async () => {
    const path = join((await started()).path, '..', 'plain.db');
    const file = new DatabaseFile(path);
    file.exec(`CREATE TABLE g (a0); ${report}`);
    // As many `ALTER TABLE` statements leave it. `CREATE TABLE` would compile the columns.
    const table = generatedColumns(300).replace(/\)$/, ' NOT NULL)');
    file.editSchema(() => file.prepare("UPDATE sqlite_schema SET sql = ? WHERE name = 'g'").run([table]));
    file.close();
    stripInternalTables(path);
    await expect(dumpSqlite(path).next()).rejects.toThrow(/table g is nested too deeply/);
  });
});
