import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { dumpSqlite } from '../src/node/import/sqlite-file.ts';
import { DatabaseFile } from '../src/node/sqlite/driver.ts';

let root = '';
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'sql-source-'));
  for (const name of ['crashed', 'tmp']) mkdirSync(join(root, name));
  for (const name of ['TMPDIR', 'TEMP']) vi.stubEnv(name, join(root, 'tmp'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(root, { recursive: true });
});

/** It has one committed row, and a transaction that has spilled to the disk. */
function writing(mode: string): DatabaseFile {
  const live = new DatabaseFile(join(root, 'live.db'));
  live.exec(`PRAGMA journal_mode = ${mode}; CREATE TABLE t (a); INSERT INTO t VALUES ('kept'); PRAGMA cache_size = 1; BEGIN;
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 500) INSERT INTO t SELECT zeroblob(500) FROM n`);
  return live;
}

function crashed(mode: string, suffixes: readonly string[]): string {
  const [live, path] = [writing(mode), join(root, 'crashed', 'a.db')];
  if (suffixes.length === 0) live.close();
  for (const suffix of ['', ...suffixes]) copyFileSync(join(root, `live.db${suffix}`), `${path}${suffix}`);
  if (live.isOpen) live.close();
  return path;
}

const insertsOf = async (path: string): Promise<unknown> =>
  (await Array.fromAsync(dumpSqlite(path))).join('').match(/VALUES.*/g);
const files = (): unknown =>
  readdirSync(join(root, 'crashed')).map((name) => [
    name,
    readFileSync(join(root, 'crashed', name), 'base64'),
  ]);

it.each([
  ['DELETE', ['-journal']],
  ['PERSIST', ['-journal']],
  ['WAL', ['-wal']],
  ['WAL', ['-wal', '-shm']],
  ['WAL', []],
])('dumps the committed rows in mode %s with %j, and changes no file', async (mode, suffixes) => {
  const path = crashed(mode, suffixes);
  const before = files();
  symlinkSync(path, join(root, 'link'));
  expect(await insertsOf(join(root, 'link'))).toEqual(["VALUES(1,'kept');"]);
  expect(files()).toEqual(before);
  expect(readdirSync(join(root, 'tmp'))).toEqual([]);
});

it('dumps a database that is in use', async () => {
  const live = writing('WAL');
  expect(await insertsOf(join(root, 'live.db'))).toEqual(["VALUES(1,'kept');"]);
  live.exec('COMMIT');
  expect(await insertsOf(join(root, 'live.db'))).toHaveLength(501);
  live.close();
});

it('names the journal if no copy can be made', async () => {
  const path = crashed('DELETE', ['-journal']);
  rmSync(join(root, 'tmp'), { recursive: true });
  await expect(insertsOf(path)).rejects.toThrow(/a\.db-journal has to be recovered/);
});
