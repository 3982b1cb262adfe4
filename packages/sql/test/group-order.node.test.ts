// SQLite 3.53 alone returns the groups of an ordered subquery in the subquery's direction, and by its collation.
import type { QueryRows } from '@cluster/transactions';
import { expect, it } from 'vitest';
import { encodeCommand } from '../src/commands.ts';
import { withSortedGroups } from '../src/group-order.ts';
import { initialCounters, packScript, readOutcome, scriptSql } from '../src/script.ts';
import { type StoredReplica, storedReplicas } from './support/stored-replica.ts';

const { replicaIn } = storedReplicas();
const latest = 'SELECT * FROM events ORDER BY day DESC LIMIT 100';
const firstDays = (source: string): string => `SELECT day FROM ${source} GROUP BY day ORDER BY day LIMIT 2`;
const [right, wrong] = [
  [[1], [2]],
  [[5], [4]],
];

/** At the command version of 0.10. */
async function withEvents(): Promise<StoredReplica> {
  const replica = replicaIn('a', { worker: null });
  await replica.write(`CREATE TABLE events (day INTEGER); INSERT INTO events VALUES (1), (1), (2), (3), (3), (4), (5);
    CREATE VIEW latest AS ${latest}; CREATE VIEW "Same days" AS SELECT * FROM latest; CREATE TABLE chart (day)`);
  return replica;
}

const raise = ({ database: { rules } }: StoredReplica): void => rules.raise(rules.newest);
/** A short read would replace the view by its query, and correct that. */
const streamed = ({ database }: StoredReplica, view: string): Promise<unknown> =>
  Array.fromAsync(database.rows(`SELECT * FROM ${view}`));
const oldEntry = (sql: string): Uint8Array => encodeCommand({ rules: 4, sql, params: [] });

it('reads and writes get the right groups from every kind of ordered source', async () => {
  const replica = await withEvents();
  raise(replica);
  const queries = [
    firstDays(`(${latest})`),
    firstDays('latest'),
    firstDays('main."same DAYS"'),
    `WITH a AS (SELECT * FROM b), b (day) AS MATERIALIZED (${latest}) ${firstDays('a')}`,
    `SELECT 6 - day FROM (SELECT day FROM events UNION SELECT 1) GROUP BY day ORDER BY day DESC LIMIT 2`,
    'SELECT day FROM (SELECT day, row_number() OVER (ORDER BY day) AS n FROM latest GROUP BY day) WHERE n < 3',
    'SELECT day FROM latest GROUP BY day EXCEPT SELECT day FROM events WHERE day > 2',
  ];
  for (const sql of queries) {
    await replica.write(`DELETE FROM chart; INSERT INTO chart ${sql}`);
    const [read, written] = [await replica.rows(sql), await replica.rows('SELECT * FROM chart')];
    const stream = await Array.fromAsync(replica.database.rows(sql));
    expect({ sql, read, stream, written }).toEqual({ sql, read: right, stream: right, written: right });
  }
});

it('a subquery is corrected while nodes of 0.10 apply the write, and their own entries apply as before', async () => {
  const replica = await withEvents();
  const insert = `INSERT INTO chart ${firstDays(`(${latest})`)} RETURNING day`;
  expect(await replica.write(insert)).toMatchObject({ rows: right });
  expect(replica.database.decodeResult(await replica.apply(oldEntry(insert))).rows).toEqual(wrong);
});

it('a view and a trigger are corrected when the view that they read becomes ordered', async () => {
  const replica = await withEvents();
  raise(replica);
  await replica.write(`CREATE VIEW later AS SELECT * FROM events; CREATE VIEW days AS ${firstDays('later')};
    CREATE TRIGGER fill AFTER DELETE ON events BEGIN INSERT INTO chart ${firstDays('later')}; END`);
  expect(await streamed(replica, 'days')).toEqual(right);
  await replica.write(`DROP VIEW later; CREATE VIEW later AS ${latest}; DELETE FROM events WHERE rowid = 1`);
  expect(await streamed(replica, 'days')).toEqual(right);
  expect(await replica.rows('SELECT * FROM chart')).toEqual(right);
});

it('before command version 5, writes group an ordered view correctly, also through a new view or trigger', async () => {
  const replica = await withEvents();
  const insert = `INSERT INTO chart ${firstDays('latest')}`;
  expect(await replica.write(`${insert} RETURNING day`)).toMatchObject({ rows: right });
  const steps = [{ kind: 'sql', sql: `${insert} RETURNING day`, params: [] }] as const;
  const script = packScript({ steps, counters: initialCounters, foreignKeys: 'on' });
  const { results } = readOutcome((await replica.write(scriptSql('write'), [script])) as QueryRows);
  expect(results).toMatchObject([{ rows: [[1n], [2n]] }]);
  await replica.write(`DELETE FROM chart; CREATE VIEW newest AS ${latest}; CREATE VIEW days AS ${firstDays('newest')};
    CREATE TRIGGER fill AFTER DELETE ON events BEGIN ${insert}; INSERT INTO chart SELECT * FROM days; END`);
  await replica.write('DELETE FROM events WHERE rowid = 1');
  expect(await replica.rows('SELECT * FROM chart')).toEqual([...right, ...right]);
});

it('a view of 0.10 is right in reads before command version 5, and in triggers after it', async () => {
  const replica = await withEvents();
  await replica.apply(
    oldEntry(`CREATE VIEW days (n) AS ${firstDays('latest')} -- oldest first
      ; CREATE VIEW outermost AS SELECT * FROM main.days;
      CREATE TRIGGER fill AFTER DELETE ON events BEGIN INSERT INTO chart SELECT * FROM days; END`),
  );
  for (const view of [
    'days',
    'main."Outermost"',
    '(WITH own AS (SELECT main.days.n FROM main.days) SELECT * FROM own)',
  ])
    expect([await streamed(replica, view), await replica.rows(`SELECT * FROM ${view}`)]).toEqual([
      right,
      right,
    ]);
  await expect(replica.rows('WITH events AS (SELECT 7 AS day) SELECT * FROM days')).rejects.toThrow(
    'rename the CTE',
  );
  raise(replica);
  await replica.write('DELETE FROM events WHERE rowid = 1');
  expect(await replica.rows('SELECT * FROM chart')).toEqual(right);
});

it('a retry with an idempotency key is recognised after the upgrade', async () => {
  const replica = await withEvents();
  const { database } = replica;
  const sql = `INSERT INTO chart ${firstDays(`(${latest})`)}`;
  await replica.apply(
    encodeCommand({ rules: 4, sql, params: [], atMs: Date.now(), seed: 1, idempotencyKey: '0.10' }),
  );
  await replica.apply(await database.encodeIdempotentWrite(sql, [], '0.11'));
  raise(replica);
  for (const key of ['0.10', '0.11']) {
    const result = await replica.apply(await database.encodeIdempotentWrite(sql, [], key));
    expect(database.decodeResult(result).rowsAffected).toBe(2);
  }
  expect(await replica.rows('SELECT count(*) FROM chart')).toEqual([[4]]);
});

const byName = 'SELECT * FROM users ORDER BY name COLLATE NOCASE';

it.each([
  ['SELECT count(*) FROM # GROUP BY name ORDER BY 1', [[1], [1], [2]]],
  ['SELECT count(DISTINCT name) FROM #', [[3]]],
  ['SELECT max(n) FROM (SELECT count(*) OVER (PARTITION BY name) AS n FROM #)', [[2]]],
  ['SELECT unicode(name) FROM (SELECT name FROM # ORDER BY name LIMIT 2)', [[65], [66]]],
])('%s compares the rows of a collated source by their own collation', async (query, rows) => {
  const replica = await withEvents();
  raise(replica);
  await replica.write(`CREATE TABLE users (name); INSERT INTO users VALUES ('a'), ('A'), ('a'), ('B');
    CREATE VIEW everyone AS ${byName}; CREATE VIEW page AS ${byName} LIMIT 9`);
  for (const source of ['everyone', 'page', `(${byName})`, `(${byName} LIMIT 9)`]) {
    const sql = query.replace('#', source);
    await replica.write(`DELETE FROM chart; INSERT INTO chart ${sql}`);
    const [read, written] = [await replica.rows(sql), await replica.rows('SELECT * FROM chart')];
    expect({ sql, read, written }).toEqual({ sql, read: rows, written: rows });
  }
  expect(await replica.rows("SELECT sql FROM sqlite_schema WHERE name = 'page'")).toEqual([
    [`CREATE VIEW page AS ${byName} LIMIT 9`],
  ]);
});

it('a recursive view whose reference is in a parenthesised join survives the upgrade', async () => {
  const replica = await withEvents();
  const view = `CREATE VIEW days AS WITH RECURSIVE r (day) AS (SELECT 3 UNION
    SELECT e.day FROM (events AS e JOIN r ON e.day = r.day + 1) ORDER BY 1 COLLATE NOCASE) SELECT DISTINCT day FROM r`;
  await replica.apply(oldEntry(view));
  raise(replica);
  await replica.write('INSERT INTO chart SELECT * FROM days');
  expect(await replica.rows('SELECT * FROM chart')).toEqual([[3], [4], [5]]);
});

it('a result column keeps the name of its expression', async () => {
  const replica = await withEvents();
  const columns = [
    `(${firstDays('latest')})`,
    '(SELECT count(DISTINCT day) FROM (SELECT * FROM events ORDER BY day COLLATE NOCASE))',
  ];
  expect(await replica.database.read(`SELECT ${columns.join()}`)).toMatchObject({ columns, rows: [[1, 5]] });
  expect(await replica.write(`INSERT INTO chart VALUES (0) RETURNING ${columns.join()}`)).toMatchObject({
    columns,
  });
});

it.each([
  'SELECT day FROM events GROUP BY day ORDER BY day',
  'SELECT * FROM (SELECT day FROM events GROUP BY day ORDER BY day LIMIT 2) ORDER BY day DESC',
  `SELECT day FROM events WHERE day IN (${latest}) GROUP BY day ORDER BY day`,
  `SELECT day FROM (${latest}) GROUP BY day`,
  firstDays('(SELECT day FROM events UNION ALL SELECT 1)'),
  firstDays('(SELECT day FROM events ORDER BY day LIMIT 9)'),
  `SELECT * FROM (${byName}) ORDER BY id`,
  'WITH RECURSIVE r (name) AS (SELECT 1 UNION SELECT 2 FROM r ORDER BY 1 COLLATE NOCASE) SELECT DISTINCT name FROM r',
  withSortedGroups(firstDays(`(${latest})`), () => []),
  withSortedGroups(`SELECT DISTINCT name FROM (${byName})`, () => []),
])('%s stays as it is, and can use an index', (sql) => {
  expect(withSortedGroups(sql, () => [])).toBe(sql);
});
