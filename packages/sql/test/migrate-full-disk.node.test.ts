import { expect, it } from 'vitest';
import { diskFull } from '../src/errors.ts';
import { mayGrow } from '../src/growth.ts';
import { migrate, type Querying } from '../src/node/import/migrate.ts';
import { shapeSql } from '../src/node/import/migration-table.ts';

const [first, second] = ['CREATE TABLE a (x)', 'CREATE TABLE b (x)'];

/** It has applied the first migration, and rejects writes that add data. */
const stopped: Querying = {
  query: async (sql, options) => {
    if (mayGrow(sql, options?.params)) throw diskFull('data');
    return { columns: ['sql'], rows: sql === shapeSql ? [[0, 1, 1, 1]] : [[first]], rowsAffected: 0 };
  },
};

it('needs no disk space if every migration is applied', async () => {
  expect(await migrate(stopped, [first])).toBe(0);
});

it('reports a full disk if a migration is pending', async () => {
  await expect(migrate(stopped, [first, second])).rejects.toThrow(/almost full/);
});
