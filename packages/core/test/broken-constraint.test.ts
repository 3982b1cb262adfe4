import { expect, it } from 'vitest';
import { brokenConstraint, ClusterError } from '../src/index.ts';

const refusal = (why: string): ClusterError =>
  new ClusterError({
    code: 'SQL_REJECTED',
    fault: 'caller',
    message: `The database refused the statement: ${why}.`,
    advice: 'Correct it.',
  });

it.each([
  [
    'UNIQUE constraint failed: a.b.x, a.b.y',
    { kind: 'unique', table: 'a.b', columns: ['x', 'y'], name: null },
  ],
  [
    "UNIQUE constraint failed: index 'by_lower'",
    { kind: 'unique', table: null, columns: [], name: 'by_lower' },
  ],
  ['NOT NULL constraint failed: t.a', { kind: 'notNull', table: 't', columns: ['a'], name: null }],
  ['CHECK constraint failed: age > 0', { kind: 'check', table: null, columns: [], name: 'age > 0' }],
  ['FOREIGN KEY constraint failed', { kind: 'foreignKey', table: null, columns: [], name: null }],
  [
    'rows of b refer to rows of a that do not exist',
    { kind: 'foreignKey', table: 'b', columns: [], name: null },
  ],
  ['cannot store TEXT value in INTEGER column t.a', { kind: 'type', table: 't', columns: ['a'], name: null }],
  ['no such table: t', null],
])('%s', (why, constraint) => {
  expect(refusal(why).constraint).toEqual(constraint);
  // In the format of @libsql/client.
  const other = Object.assign(new Error(`SQLITE_CONSTRAINT: ${why}`), { code: 'SQLITE_CONSTRAINT' });
  expect(brokenConstraint(other)).toEqual(constraint);
  expect(brokenConstraint(new Error(why))).toBeNull();
});
