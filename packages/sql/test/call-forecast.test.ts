import { expect, it } from 'vitest';
import { type Forecast, forecastOf, riskOf, risks } from '../src/node/threads/call-forecast.ts';

const forecast = (sql: string): Forecast =>
  forecastOf({ id: 1, call: 'rehearse', args: [[{ sql, params: [] }]] });

it.each([
  ["INSERT INTO t (a) VALUES ('select; it''s'), (?) RETURNING id", true],
  ['insert into "t" ("a") values (?1) on conflict ("a") do update set "n" = "n" + 1', true],
  ['/* job */ UPDATE t SET n = n + 1 WHERE id = 7; DELETE FROM u WHERE a=:a AND b IN (1, 2);', true],
  ['UPDATE `main`.`t` SET `n` = ? WHERE (`main`.`t`.`id` = ? AND 1=1) RETURNING `id`', true],
  ['UPDATE t SET n = 0', false],
  ['DELETE FROM t WHERE at < ?', false],
  ['DELETE FROM t WHERE a = 1 OR b = 2', false],
  ['INSERT INTO t VALUES (1); CREATE INDEX i ON t (a)', false],
  ['INSERT INTO t VALUES ((SELECT max(a) FROM u))', false],
])('%s looks short: %s', (sql, looksShort) => {
  expect(forecast(sql).looksShort).toBe(looksShort);
});

it('a statement is more suspect while it blocks other threads, whatever its values', () => {
  const purge = (day: number): Forecast => forecast(`DELETE FROM t WHERE at < ${day}`);
  expect([riskOf(purge(1), []), riskOf(purge(1), [purge(2)])]).toEqual([risks.unknown, risks.long]);
  const byKey = forecast('DELETE FROM t WHERE tenant = ?');
  expect([riskOf(byKey, [byKey, purge(1)]), riskOf(byKey, [byKey, byKey])]).toEqual([
    risks.short,
    risks.unknown,
  ]);
});
