import { rmSync } from 'node:fs';
import type { Logger } from '@cluster/core';
import { startCluster } from '@cluster/manager/testing/cluster';
import { expect, it, vi } from 'vitest';
import { sqlite } from '../src/node.ts';
import { DatabaseFile } from '../src/node/sqlite/driver.ts';

const patiently = { timeout: 50_000, interval: 50 };

it('rebuilds the stale indexes, and reports the duplicates that prevent one rebuild', async () => {
  const lines: Readonly<Record<string, unknown>>[] = [];
  const logger: Logger = {
    log: (level, message, fields) => {
      if (message.includes('stale index')) lines.push({ level, ...fields });
    },
  };
  const cluster = await startCluster([], (dir) => ({
    database: sqlite({ dir }),
    queryTimeoutMs: 50_000,
    logger,
  }));
  const before = await cluster.startNode('a');
  await before.query(`CREATE TABLE doubled (id, a);
    CREATE UNIQUE INDEX blocked ON doubled (round(a, 1) DESC, id > 0) WHERE id < 9;
    INSERT INTO doubled VALUES (1, 0.33), (2, 0.5), (3, NULL), (4, NULL), (9, 0.5);
    CREATE TABLE t (a, b AS (round(a, 1)) UNIQUE);
    CREATE INDEX "an expression" ON t (round(a, 1)); CREATE INDEX part ON t (a) WHERE round(a, 1) = 0.3; CREATE INDEX intact ON t (abs(a)) WHERE a > 0 OR a IS NULL;
    INSERT INTO t VALUES (0.33);
    CREATE TABLE large (a); CREATE INDEX early ON large (round(a, 1)); CREATE INDEX late ON large (round(a, 1)) WHERE a > 200;
    INSERT INTO large VALUES ${Array.from({ length: 201 }, (_, n) => `(${n}.33)`).join()}`);
  await before.stop();
  // As if another SQLite version kept more digits.
  const file = new DatabaseFile(cluster.path('a', 'data.db'));
  file.editSchema(() => file.exec("UPDATE sqlite_schema SET sql = replace(sql, '(a, 1)', '(a, 2)')"));
  file.exec('INSERT INTO doubled VALUES (5, 0.33)');
  file.close();
  rmSync(cluster.path('a', 'data.db-checksums'));

  const manager = await cluster.startNode('a');
  const column = async (sql: string): Promise<unknown[]> =>
    (await manager.query(sql)).rows.map(([first]) => first);
  await vi.waitFor(
    () =>
      expect(lines.flatMap(({ level, index }) => (level === 'info' ? String(index) : [])).sort()).toEqual([
        'an expression',
        'early',
        'late',
        'part',
        'sqlite_autoindex_t_1',
      ]),
    patiently,
  );
  await expect(manager.query('INSERT INTO t VALUES (0.33)')).rejects.toThrow('UNIQUE');
  const report = lines.find(({ level }) => level === 'error');
  expect(report).toMatchObject({ index: 'blocked', table: 'doubled' });
  expect(await column(String(report?.['duplicatesQuery']))).toEqual([1, 5]);
  expect(await column('SELECT id FROM doubled')).toEqual([1, 2, 3, 4, 9, 5]);

  await manager.query('DELETE FROM doubled WHERE rowid = 6');
  await vi.waitFor(() => expect(lines.at(-1)).toMatchObject({ level: 'info', index: 'blocked' }), patiently);
  expect(await column('SELECT * FROM pragma_integrity_check')).toEqual(['ok']);
});
