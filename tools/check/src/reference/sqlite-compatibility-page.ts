/** Where results differ between SQLite versions, and from those that outside test suites expect. */
import { type Page, tableOf } from './page.ts';

const blocks: readonly string[] = [
  '## Differences between SQLite versions',
  'These statements can have another result on 3.53.4 than on 3.53.0. Writes that use them are refused [while the versions differ](../../packages/sql/README.md#a-new-sqlite-version).',
  tableOf(
    ['statement', 'on 3.53.0'],
    [
      [
        'a `SELECT` with `WHERE EXISTS (…)` and `OFFSET`, also as a subquery of a write',
        'It skipped the wrong number of rows. `DELETE … WHERE id IN (SELECT … OFFSET 10)` could delete rows that it was meant to keep.',
      ],
      ['`EXISTS` with `OR` or another `EXISTS` in its subquery', 'It could miss rows.'],
      [
        '`json_object()`, `json_array()`, `json_quote()`, `json_group_array()`, `json_group_object()` and their `jsonb` forms, with a REAL',
        'They rounded it to 15 digits: `0.1 + 0.2` became `0.3`, and is now `0.30000000000000004`. An index on such an expression is [rebuilt](../../packages/sql/README.md#stale-indexes).',
      ],
      [
        'rare forms: row values with `IN` or `<`, `COLLATE` in a join or `OR` condition, and `json_group_object()` or an overflowing `sum()` as a window function',
        'They could return wrong results.',
      ],
    ],
  ),
  '## Outside test suites',
  'These are [run manually](../guides/tested.md#sqlite-compatibility) against three nodes, and not for every release.',
  tableOf(
    ['suite or program', 'known failures'],
    [
      [
        'sqllogictest: `evidence/`, `select1` to `select5`, and samples of `index/` and `random/`',
        'temporary views',
      ],
      ['tests of `@libsql/client` 0.17.4, over HTTP and WebSocket', 'none'],
      [
        'the same against `libsqlClient()`',
        'tests that expect integral numbers as REAL, or other errors for parameters',
      ],
      ['migrations of drizzle-kit 0.31 and Payload 3.90', 'none'],
      ['tests of `libsql-client-go`, over HTTP and WebSocket', 'none'],
      [
        'tests of `libsql-client-py` 0.3.1, over HTTP and WebSocket',
        'tests that need its own server, or expect `execute()` to reject several statements',
      ],
      ["its copy of CPython's `sqlite3` tests", 'the error code for parameters, and one test of `lastrowid`'],
      [
        'the Rust client, through the npm package `libsql` 0.5.29',
        'named parameters, which that package does not send',
      ],
    ],
  ),
];

export const sqliteCompatibilityPage: Page = {
  file: 'sqlite-compatibility.md',
  title: 'SQLite compatibility',
  about: 'statements whose results depend on the SQLite version, and known failures of outside test suites',
  text: blocks.join('\n\n'),
  entries: [],
};
