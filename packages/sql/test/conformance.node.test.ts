import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { databaseConformance } from '@cluster/transactions/database';
import { afterAll, expect, test } from 'vitest';
import { sqlite } from '../src/node.ts';

const root = mkdtempSync(join(tmpdir(), 'conformance-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const cases = databaseConformance({
  open: (name) => sqlite({ dir: join(root, name) }),
  setUp: ['CREATE TABLE t (id INTEGER PRIMARY KEY, token INTEGER NOT NULL, at TEXT)'],
  write: 'INSERT INTO t (token, at) VALUES (random(), CURRENT_TIMESTAMP) RETURNING token',
  read: 'SELECT * FROM t',
  invalidWrite: 'INSERT INTO t (token) VALUES (NULL)',
});
test.each(cases)('$name', ({ run }) => expect(run()).resolves.toBeUndefined());
