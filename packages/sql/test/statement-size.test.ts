import { expect, it } from 'vitest';
import { withCheckedSize } from '../src/node/server/statement-size.ts';

const ones = (count: number): string => `${'1,'.repeat(count)}1`;

it.each([
  ['a long IN list', `SELECT 1 IN (${ones(500_001)})`],
  ['many rows in a query', `SELECT * FROM (VALUES ${'(1),'.repeat(260_000)}(1))`],
  ['such a list inside VALUES', `INSERT INTO t VALUES (1 IN (${ones(510_000)}))`],
  ['such a list after VALUES', `INSERT INTO t VALUES (1) RETURNING 1 IN (${ones(500_001)})`],
])('refuses %s', (_, sql) => {
  expect(() => withCheckedSize(sql)).toThrow('SQLITE_TOOBIG');
});

it.each([
  ['many rows', `INSERT INTO t VALUES ${'(1,2),'.repeat(200_000)}(1,2)`],
  ['many statements', `SELECT 1 IN (${ones(1000)});`.repeat(600)],
  ['a long string', `SELECT '${ones(600_000)}'`],
])('accepts %s', (_, sql) => {
  expect(withCheckedSize(sql).length).toBeGreaterThan(1_000_000);
});
