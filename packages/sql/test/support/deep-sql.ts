/** SQL that makes SQLite recurse. It reads a table `t (x)`. */

export const times = (count: number, make: (at: number) => string, separator = ', '): string =>
  Array.from({ length: count }, (_, at) => make(at)).join(separator);

/** A query with CTEs, of which each reads the one before. In the link, `@` stands for that one. */
export const chain = (count: number, link = '(SELECT x FROM @)', source = 't'): string =>
  `WITH c0 AS (SELECT x FROM ${source}), ${times(count, (at) => `c${at + 1} AS ${link.replaceAll('@', `c${at}`)}`)} SELECT x FROM c${count}`;

/** As deep as a chain of so many CTEs. SQLite parses it faster, because it compares the name of each CTE with all others. */
export const nested = (levels: number, source = 't'): string =>
  chain(levels / 100, `${'(SELECT DISTINCT x FROM '.repeat(100)}@${')'.repeat(100)}`, source);

/** A list that SQLite compiles as a compound query with two terms for every three rows. */
export const mixedRows = (count: number): string => `VALUES ${times(count, () => '(1), (2), (random())')}`;

const sum = ' + 1'.repeat(100);
const wrapped = (before: string, after: string): string =>
  `(SELECT ${before.repeat(50)}x${after.repeat(50)} AS x FROM @)`;

/** Each makes a query of at least so many levels. */
export const deepQueries: Readonly<Record<string, (levels: number) => string>> = {
  CTEs: (levels) => chain(levels),
  'materialized CTEs': (levels) => chain(levels, 'MATERIALIZED (SELECT x FROM @)'),
  'CTEs in reverse order': (levels) =>
    `WITH RECURSIVE ${times(levels, (at) => `c${at}(x) AS (SELECT x FROM c${at + 1})`)}, c${levels} AS (SELECT 1 x) SELECT x FROM c0`,
  'CTEs in a subquery': (levels) => `SELECT * FROM t, (${chain(levels)})`,
  'strings as names': (levels) => chain(levels, "(SELECT x FROM/**/'@')").toUpperCase(),
  'names with Unicode spaces': (levels) => chain(levels).replaceAll(/c(?=\d)/g, 'c\u00a0'),
  'CTEs behind a Tcl parameter': (levels) => `SELECT $a('), (${chain(levels)}) --'`,
  'parenthesised sources': (levels) => chain(levels, '(SELECT max(x) x FROM ((@)))'),
  joins: (levels) => chain(levels, '(SELECT max(@.x) x FROM t a JOIN t b ON a.x IS DISTINCT FROM b.x, @)'),
  'an alias named with': (levels) => chain(levels, '(SELECT max(@.x) x FROM t AS with, @)'),
  'scalar subqueries': (levels) => chain(levels, '(SELECT (SELECT x FROM @) x)'),
  'IN with a table': (levels) => chain(levels, '(SELECT 1 x WHERE 1 IN @)'),
  windows: (levels) =>
    chain(levels / 10, `(SELECT ${times(10, (at) => `sum(x) OVER (ORDER BY x + ${at}) x`)} FROM @)`),
  sums: (levels) => chain(levels / 100, `(SELECT x${sum} AS x FROM @)`),
  'sums that are not materialized': (levels) =>
    chain(levels / 100, `NOT MATERIALIZED (SELECT x${sum} AS x FROM @)`),
  'a condition over DISTINCT': (levels) =>
    `${chain(levels / 100, `(SELECT DISTINCT x${sum} AS x FROM @)`)} WHERE x > 0`,
  'sums below an aggregate': (levels) =>
    `SELECT max(x) FROM (${chain(levels / 100, `(SELECT x${sum} AS x FROM @)`)})`,
  ...Object.fromEntries(
    [
      'max(x, 1)',
      '(max(x) COLLATE nocase AND 0) + x',
      '((1, max(x)) IN ()) + x',
      'random(ORDER BY 1, max(x)) + x',
      'CAST(x AS max(1))',
      'CAST(x AS a like max(1))',
      'x + (SELECT max(1))',
      '(x IS DISTINCT FROM 1)',
    ].map((operand) => [
      `sums of ${operand}`,
      (levels: number) => chain(levels / 100, `(SELECT ${operand}${sum} AS x FROM @)`),
    ]),
  ),
  'a condition over partly aggregated unions': (levels) =>
    `${chain(levels / 100, `(SELECT x${sum} AS x FROM @ UNION ALL SELECT max(x) FROM t)`)} WHERE x > 0`,
  calls: (levels) => chain(levels / 50, wrapped('abs(', ')')),
  'inlined calls': (levels) => chain(levels / 50, wrapped('coalesce(', ', 1)')),
  conditions: (levels) => chain(levels / 50, wrapped('iif(', ', 1, 2)')),
  CASE: (levels) => chain(levels / 50, wrapped('CASE WHEN ', ' THEN 1 END')),
  BETWEEN: (levels) => chain(levels / 50, wrapped('', ' BETWEEN 1 AND 2')),
  IN: (levels) => chain(levels / 50, wrapped('', ' IN (1, 2)')),
  OR: (levels) => chain(levels / 50, wrapped('', ' OR random()')),
  LIKE: (levels) => chain(levels / 50, wrapped('', " LIKE 'a'")),
  'row values': (levels) => chain(levels / 50, wrapped('(', ', 1) < (1, 2)')),
  'correlated CTEs': (levels) =>
    chain(levels / 100, '(SELECT (SELECT y FROM h) AS x FROM @)').replace(
      'WITH',
      `WITH h AS (SELECT x${sum} AS y),`,
    ),
  'compound queries': (levels) =>
    chain(levels / 100, `(SELECT x FROM @${' UNION ALL SELECT 1'.repeat(100)})`),
  'a compound query that ends with VALUES': (levels) => `${'SELECT 1 UNION ALL '.repeat(levels)} VALUES (1)`,
  'a list in a compound query': (levels) =>
    `VALUES ${times(levels, () => '(random())')} UNION ALL VALUES (1)`,
  'a list of constant and other rows': (levels) => mixedRows(levels / 2),
  'a list that ends with constant rows': (levels) => `VALUES ${times(levels, () => '(random())')}, (1), (2)`,
  'keywords as names': (levels) =>
    `WITH like AS (WITH materialized AS (${chain(levels)}) SELECT x FROM materialized) SELECT x FROM like`,
  'a list with windows': (levels) => `VALUES ${times(levels, () => '(row_number() OVER ())')}`,
  collations: (levels) => `SELECT x${' COLLATE nocase'.repeat(levels)} FROM t`,
};

export const generatedColumns = (count: number): string =>
  `CREATE TABLE g (a0, ${times(count, (at) => `a${at + 1} AS (a${at}${sum})`)})`;
