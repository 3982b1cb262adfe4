// SQLite 3.53 alone returns the groups of an ordered subquery in the subquery's direction.
import { expect, it } from 'vitest';
import { encodeCommand } from '../src/commands.ts';
import { withSortedGroups } from '../src/group-order.ts';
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

it('a view of an earlier release is corrected after the upgrade, without a write of the application', async () => {
  const replica = await withEvents();
  await replica.apply(oldEntry(`CREATE VIEW days AS ${firstDays('latest')}`));
  await replica.restore();
  const check = replica.database.checksums.engine?.indexCheck;
  expect([await streamed(replica, 'days'), check?.isDue()]).toEqual([wrong, false]);
  raise(replica);
  expect(check?.isDue()).toBe(true);
  await check?.run({
    signal: new AbortController().signal,
    logger: { log: () => undefined },
    write: (sql) => replica.write(sql).then(() => undefined),
  });
  expect([await streamed(replica, 'days'), check?.isDue()]).toEqual([right, false]);
});

it.each([
  'SELECT day FROM events GROUP BY day ORDER BY day',
  'SELECT * FROM (SELECT day FROM events GROUP BY day ORDER BY day LIMIT 2) ORDER BY day DESC',
  `SELECT day FROM events WHERE day IN (${latest}) GROUP BY day ORDER BY day`,
  `SELECT day FROM (${latest}) GROUP BY day`,
  firstDays('(SELECT day FROM events UNION ALL SELECT 1)'),
  withSortedGroups(firstDays(`(${latest})`)),
])('%s stays as it is, and can use an index', (sql) => {
  expect(withSortedGroups(sql)).toBe(sql);
});
