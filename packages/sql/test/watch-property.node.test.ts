// Folding the items gives the table, after random transactions that are interleaved with the pages of a copy.
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Step } from '../src/script.ts';
import { Consumer, sortedRows, Watched } from './support/watched.ts';

/** Each has the columns `k`, `a` and `b`. */
const definitions = {
  plain: '(k INTEGER PRIMARY KEY, a UNIQUE, b)',
  keyless: '(k, a, b)',
  named: '(k TEXT PRIMARY KEY, a, b REAL, g AS (length(a)), UNIQUE (a, b))',
  child:
    '(k INTEGER PRIMARY KEY, a REFERENCES plain ON DELETE CASCADE ON UPDATE SET NULL, b REFERENCES child ON DELETE CASCADE)',
  clustered: '(k COLLATE NOCASE PRIMARY KEY, a, b UNIQUE ON CONFLICT REPLACE) WITHOUT ROWID',
  composite: '(k, a, b NOT NULL DEFAULT 1 UNIQUE, PRIMARY KEY (a COLLATE RTRIM DESC, k)) WITHOUT ROWID',
} as const;
const names = Object.keys(definitions) as (keyof typeof definitions)[];

const table = fc.constantFrom(...names);
const column = fc.constantFrom('k', 'a', 'b');
const value = fc.oneof(
  { weight: 3, arbitrary: fc.integer({ min: -2, max: 6 }).map(String) },
  fc.constantFrom(
    'NULL',
    "'a'",
    "'A'",
    "'a '",
    "'_'",
    "''",
    "'2'",
    "'é'",
    "'a' || char(0) || 'b'",
    "'a' || char(0) || 'c'",
  ),
  fc.constantFrom(
    '2.0',
    '2.5',
    '-1e-20',
    '1e-20',
    '9007199254740993',
    '9007199254740992.0',
    "x''",
    "x'00'",
    'random() % 5',
  ),
);
const policy = fc.constantFrom('', 'OR REPLACE', 'OR REPLACE', 'OR IGNORE', 'OR FAIL');
const row = fc.tuple(value, value, value).map((values) => `(${values.join()})`);
const rows = fc.array(row, { minLength: 1, maxLength: 4 }).map((all) => all.join());
const where = fc
  .tuple(column, fc.constantFrom('=', '<', '>'), value)
  .map((parts) => `WHERE ${parts.join(' ')}`);

/** SQL with arbitrary parts. */
const sql = (texts: TemplateStringsArray, ...parts: fc.Arbitrary<string>[]): fc.Arbitrary<string> =>
  fc.tuple(...parts).map((values) => String.raw(texts, ...values));

const insert = sql`INSERT ${policy} INTO ${table} (k, a, b) VALUES ${rows}`;
const dml = fc.oneof(
  { weight: 5, arbitrary: insert },
  { weight: 2, arbitrary: sql`UPDATE ${policy} ${table} SET ${column} = ${value} ${where}` },
  sql`UPDATE ${policy} ${table} SET k = k + 1`,
  sql`INSERT INTO ${table} (k, a, b) VALUES ${rows} ON CONFLICT DO UPDATE SET ${column} = excluded.b`,
  sql`INSERT ${policy} INTO ${table} (k, a, b) SELECT k, a, b FROM ${table} LIMIT 5`,
  sql`DELETE FROM ${table} ${where}`,
);
const object = fc.constantFrom('x', 'y', 'z');
const event = fc.constantFrom(
  ...['BEFORE', 'AFTER'].flatMap((time) => ['INSERT', 'UPDATE', 'DELETE'].map((verb) => `${time} ${verb}`)),
);
const ddl = fc.oneof(
  { weight: 4, arbitrary: sql`CREATE TRIGGER t${object} ${event} ON ${table} BEGIN ${dml}; END` },
  sql`CREATE TRIGGER t${object} ${event} ON ${table} BEGIN SELECT RAISE(IGNORE); END`,
  sql`DROP TRIGGER t${object}`,
  sql`CREATE UNIQUE INDEX i${object} ON ${table} (${fc.constantFrom('a', 'lower(a)', 'b COLLATE NOCASE')}) ${fc.constantFrom('', 'WHERE k > 1')}`,
  sql`DROP INDEX i${object}`,
  sql`ALTER TABLE ${table} ${fc.constantFrom('ADD COLUMN c DEFAULT 7', 'DROP COLUMN c', 'RENAME COLUMN c TO d')}`,
  sql`DELETE FROM ${table}`,
  table.map(
    (name) => `CREATE TABLE new ${definitions[name]}; INSERT INTO new (k, a, b) SELECT k, a, b FROM ${name};
      DROP TABLE ${name}; ALTER TABLE new RENAME TO ${name}`,
  ),
);
const statement = fc.oneof({ weight: 8, arbitrary: dml }, ddl);
const savepoint = fc.constantFrom<Step>(
  ...(['savepoint', 'savepoint', 'rollback', 'release'] as const).map((kind) => ({ kind, name: 's' })),
);
const action = fc.oneof(
  {
    weight: 10,
    arbitrary: fc.record({
      write: fc.array(statement, { minLength: 1, maxLength: 2 }).map((all) => all.join(';')),
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      script: fc.array(fc.oneof({ weight: 4, arbitrary: statement }, savepoint), { maxLength: 8 }),
    }),
  },
  { weight: 12, arbitrary: fc.constant('page' as const) },
  fc.constantFrom('page of the second', 'new consumer', 'vacuum', 'INSERT OR ROLLBACK'),
);

it('folding the items gives the tables, and every `before` matches', async () => {
  const seen = { changes: 0, pagesDuringCopy: 0 };
  const property = fc.asyncProperty(
    fc.array(insert, { minLength: 30, maxLength: 30 }),
    fc.array(action, { minLength: 60, maxLength: 80 }),
    async (inserts, actions) => {
      using db = new Watched();
      db.write(names.map((name) => `CREATE TABLE ${name} ${definitions[name]}`).join(';'));
      for (const one of inserts) db.try(one);
      db.enable(...names);
      const follower = new Consumer(db);
      let copier = new Consumer(db, { rowsMax: 2 });
      const expectEqual = (consumer: Consumer): void => {
        seen.changes += consumer
          .drain()
          .flat()
          .filter(({ before }) => before !== null).length;
        for (const name of names)
          expect(consumer.rowsOf(name)).toEqual(sortedRows(db.rows(`SELECT * FROM ${name}`) as []));
      };
      for (const one of actions) {
        if (one === 'page') seen.pagesDuringCopy += Number(copier.step().items.some(({ synced }) => !synced));
        else if (one === 'page of the second') {
          db.catchUp();
          copier.step('second');
        } else if (one === 'new consumer') {
          expectEqual(copier);
          copier = new Consumer(db, { rowsMax: 2 });
        } else {
          if (one === 'vacuum') db.write('VACUUM');
          else if (typeof one === 'string') db.try(`${one} INTO plain VALUES (50, 50, 50), (50, 51, 51)`);
          else if ('write' in one) db.try(one.write);
          else db.script([{ kind: 'savepoint', name: 's' }, ...one.script]);
          expectEqual(follower);
        }
      }
      expectEqual(copier);
      db.catchUp();
      expect(db.read({ from: 'snapshot' }, 'second')).toEqual(db.read({ from: 'snapshot' }));
    },
  );
  await fc.assert(property, { numRuns: 10, endOnFailure: true });
  expect(seen.changes).toBeGreaterThan(30);
  expect(seen.pagesDuringCopy).toBeGreaterThan(30);
}, 300_000);
