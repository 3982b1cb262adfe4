import { expect, it } from 'vitest';
import { withFewRows } from '../src/node/sqlite/plans.ts';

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
