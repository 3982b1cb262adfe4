import { checkConformance } from '@cluster/manager/conformance';
import { expect, test } from 'vitest';
import { sqlite } from '../src/node.ts';

test('sqlite() passes the conformance suite in real nodes', async () => {
  const checked = checkConformance({
    open: (dir) => ({ database: sqlite({ dir }), read: 'SELECT * FROM t ORDER BY id' }),
    setUp: ['CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT, token INTEGER, at TEXT)'],
    watch: ['t'],
    write: (n) =>
      n % 5 === 4
        ? 'DELETE FROM t WHERE id = (SELECT min(id) FROM t)'
        : `INSERT INTO t (name, token, at) VALUES ('größe ${n}', random(), CURRENT_TIMESTAMP) RETURNING token`,
  });
  await expect(checked).resolves.toBeUndefined();
});
