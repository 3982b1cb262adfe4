// PostgreSQL writes a table with COPY, and SQLite must compute the same from the imported rows.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { startPostgres, urlOf } from '@cluster/programs/postgres';
import { importCsv, sqlite } from '@cluster/sql';
import { expect, it, onTestFinished } from 'vitest';
import { forTest, postgresBin } from './postgres.ts';

const createTable = `CREATE TABLE t (id BIGINT, ok BOOLEAN, at TIMESTAMP WITH TIME ZONE, day DATE, clock TIMETZ, price MONEY,
  amount NUMERIC(12,3), ratio DOUBLE PRECISION, bytes BYTEA, note TEXT, tags INTEGER[])`;
const insert = String.raw`INSERT INTO t VALUES
  (9223372036854775807, true, '2024-01-31 10:00:00.123456+00', '2024-02-29', '10:00+02', -1234.5, 45, 1e-7, '\x00ff', E'a,"b"\nc', '{1,2}'),
  (2, false, '2024-07-01 00:00+00', '0099-01-01', '23:00-05:30', 0, -0.125, '-Infinity', '', '', '{}'),
  (NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)`;
const select =
  'SELECT id, ok, datetime(at), date(day), time(clock), price, amount, ratio, quote(bytes), note, tags FROM t';
const expected = [
  [
    2n ** 63n - 1n,
    1,
    '2024-01-31 10:00:00',
    '2024-02-29',
    '08:00:00',
    -1234.5,
    45,
    1e-7,
    "X'00FF'",
    'a,"b"\nc',
    '{1,2}',
  ],
  [2, 0, '2024-07-01 00:00:00', '0099-01-01', '04:30:00', 0, -0.125, -Infinity, "X''", '', '{}'],
  [null, null, null, null, null, null, null, null, 'NULL', null, null],
];

it.skipIf(postgresBin === undefined && process.env['CI'] === undefined)(
  'imports the output of COPY (needs PostgreSQL)',
  { timeout: 120_000 },
  async () => {
    const { port } = await startPostgres(forTest);
    const psql = (sql: string, zone = 'UTC'): Buffer =>
      execFileSync(join(postgresBin!, 'psql'), ['-Xq', '-c', `SET TIME ZONE '${zone}'; ${sql}`, urlOf(port)]);
    psql(`${createTable}; ${insert}`);
    const dir = mkdtempSync(join(tmpdir(), 'postgres-copy-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    await using manager = await ClusterNetworkManager.create({
      database: sqlite({ dir }),
      logger: silentLogger,
    });
    await manager.start();
    await manager.query(createTable);

    for (const [zone, options, nullText] of [
      ['UTC', '', ''],
      ['America/New_York', ', FORCE_QUOTE *', ''],
      ['Asia/Kolkata', String.raw`, DELIMITER E'\t', NULL '\N'`, '\\N'],
    ]) {
      const copy = psql(`COPY t TO STDOUT (FORMAT csv, HEADER${options})`, zone);
      const { warnings = [] } = await importCsv(manager, 't', copy, { nullText });
      expect(warnings.filter((one) => !one.includes('rows of NULLs'))).toEqual([]);
      expect((await manager.query(select)).rows).toEqual(expected);
      await manager.query('DELETE FROM t');
    }

    const text = `id\tnote\n${psql('COPY t (id, note) TO STDOUT').toString()}`;
    await expect(importCsv(manager, 't', text, { nullText: '\\N' })).rejects.toMatchObject({
      advice: expect.stringContaining('text format of COPY'),
    });
    for (const [value, cause] of [
      ["'infinity'::timestamptz AS at", 'not a date'],
      ["'0044-03-15 12:00 BC'::timestamptz AS at", 'not a date'],
      ["'NaN'::float8 AS ratio", 'not a number'],
      ['12345678901234567890 AS id', '64-bit integer'],
    ])
      await expect(
        importCsv(manager, 't', psql(`COPY (SELECT ${value}) TO STDOUT CSV HEADER`)),
      ).rejects.toThrow(cause);
  },
);
