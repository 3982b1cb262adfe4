// Mounting needs privileges, so the file system's refusals are mocked.
import type * as Files from 'node:fs/promises';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { shardDirectoriesIn } from '../../src/node/shard-directories.ts';

const mountPoints = vi.hoisted(() => new Set<string>());
vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof Files>();
  const refuse = (code: string): Promise<never> => Promise.reject(Object.assign(new Error(code), { code }));
  return {
    ...real,
    readdir: (path: string) => (path.endsWith('lost+found') ? refuse('EACCES') : real.readdir(path)),
    rmdir: (path: string) => (mountPoints.has(path) ? refuse('EBUSY') : real.rmdir(path)),
    rm: (path: string, options: object) => (mountPoints.has(path) ? refuse('EBUSY') : real.rm(path, options)),
  };
});

it.each([
  ['shard-3', true, ['shard-3', 'shard-3/lost+found']],
  ['shard-3', false, ['shard-3']],
  ['shard-3/engine', false, ['shard-3', 'shard-3/engine']],
])('copies and empties a replica with the mount point %s (lost+found: %s)', async (mount, isExt4, left) => {
  const dataDir = mkdtempSync(join(tmpdir(), 'shard-directories-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  mountPoints.add(join(dataDir, mount));
  for (const path of ['shard-3/group.json', 'shard-3/engine/data'].map((name) => join(dataDir, name))) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, 'abc');
  }
  if (isExt4) mkdirSync(join(dataDir, mount, 'lost+found'));
  const directories = shardDirectoriesIn(dataDir);
  await directories.copy('shard-3', 'copy');
  await directories.remove(['shard-3']);
  expect([await directories.sizeOf('shard-3'), await directories.sizeOf('copy')]).toEqual([0, 6]);
  await directories.remove(['copy', 'missing']);
  expect(readdirSync(dataDir, { encoding: 'utf8', recursive: true }).toSorted()).toEqual(left);
});
