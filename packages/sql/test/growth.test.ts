import { expect, it } from 'vitest';
import { mayGrow } from '../src/growth.ts';
import { initialCounters, packScript, scriptSql } from '../src/script.ts';

it.each([
  ['INSERT INTO t VALUES (1)', true],
  ['UPDATE t SET a = 1', true],
  ['CREATE INDEX i ON t (a)', true],
  ['DELETE FROM t; INSERT INTO t VALUES (1)', true],
  ['WITH old AS (SELECT 1) INSERT INTO t SELECT * FROM old', true],
  ['DELETE FROM t', false],
  ['WITH old AS (SELECT 1) DELETE FROM t WHERE a IN old', false],
  ['DROP TABLE t; DROP INDEX i', false],
  ['SELECT 1', false],
  ['VACUUM', false],
  ['BEGIN IMMEDIATE', false],
])('%s may grow a database: %s', (sql, expected) => {
  expect(mayGrow(sql)).toBe(expected);
});

it('classifies a script by its statements', () => {
  const ofScript = (...texts: string[]): boolean => {
    const steps = texts.map((sql) => ({ kind: 'sql', sql, params: [] }) as const);
    return mayGrow(scriptSql('write'), [packScript({ steps, counters: initialCounters, foreignKeys: 'on' })]);
  };
  expect(ofScript('SELECT 1', 'DELETE FROM t')).toBe(false);
  expect(ofScript('DELETE FROM t', 'INSERT INTO t VALUES (1)')).toBe(true);
});
