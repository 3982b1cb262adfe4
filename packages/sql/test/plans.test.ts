import { expect, it, onTestFinished } from 'vitest';
import { Connection } from '../src/node/sqlite/connection.ts';
import { insertsAtOnce, withFewRows } from '../src/node/sqlite/plans.ts';
import { systemWorkerPorts } from '../src/node/threads/worker/system-worker-ports.ts';

const rows = Array.from({ length: 2000 }, (_, at) => `(${at}, abs(-1), ')')`);

it.each(['', ' ON CONFLICT (a) DO UPDATE SET b = (SELECT 1)', '; DELETE FROM t'])(
  'a long INSERT is classified by its first two rows and by what follows them: %s',
  (rest) => {
    const insert = (list: readonly string[]): string =>
      `INSERT INTO t (a, b, c) VALUES ${list.join()}${rest}`;
    expect(withFewRows(insert(rows))).toBe(insert(rows.slice(0, 2)));
  },
);

it.each([
  `INSERT INTO t VALUES ${rows.join()}, ((SELECT count(*) FROM t a, t b), 1, 1)`,
  `INSERT INTO t VALUES ${rows.join()}, (1 IN big_view, 1, 1)`,
  `INSERT INTO t SELECT * FROM (VALUES ${rows.join()}) a, t`,
])('rows that may read tables all count %#', (sql) => expect(withFewRows(sql)).toBe(sql));

it.each([
  ['INSERT INTO plain VALUES (1, 2)', true],
  ['REPLACE INTO plain VALUES (1, 2)', true],
  ['REPLACE INTO plain VALUES (1, 2), (3, 4)', false],
  ['REPLACE INTO plain VALUES (1, 2) RETURNING a', false],
  ['INSERT INTO plain VALUES (1, 2) ON CONFLICT DO UPDATE SET a = 3', false],
  ['REPLACE INTO with_index VALUES (1, 2)', false],
  ['REPLACE INTO parent VALUES (1)', false],
])('only a statement that cannot fail after its first change takes the fast path: %s', (sql, isFast) => {
  const connection = new Connection(':memory:', 'write', systemWorkerPorts);
  onTestFinished(() => connection.close());
  connection.database.exec(`
    CREATE TABLE plain (id INTEGER PRIMARY KEY, a);
    CREATE TABLE with_index (id INTEGER PRIMARY KEY, a); CREATE INDEX by_a ON with_index (a);
    CREATE TABLE parent (id INTEGER PRIMARY KEY); CREATE TABLE child (id REFERENCES parent)`);
  expect(insertsAtOnce(connection.programOf(sql))).toBe(isFast);
});
