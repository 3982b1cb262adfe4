/** The directories of the counted shards, on a real file system. */
import { constants, copyFile, lstat, mkdir, open, readdir, rm, stat } from 'node:fs/promises';
import { dirname, join, resolve, sep } from 'node:path';
import { toPromise } from '@cluster/core';
import { fileDisk, fromDiskFailure } from '@cluster/core/node';
import type { ShardDirectories } from '../replication/hosting/ports.ts';

/** A running database may remove a file at any time. */
const nullIfMissing = (cause: unknown): null => {
  const error = fromDiskFailure(cause, 'Cannot measure the directory of a shard');
  if (error.code === 'DISK_NOT_FOUND') return null;
  throw error;
};

async function sizeOf(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of (await readdir(directory).catch(nullIfMissing)) ?? []) {
    const path = join(directory, name);
    const stats = await lstat(path).catch(nullIfMissing);
    bytes += stats?.isDirectory() === true ? await sizeOf(path) : (stats?.size ?? 0);
  }
  return bytes;
}

const syncDirectory = (path: string): Promise<void> =>
  toPromise((done) => fileDisk(path).syncDirectory('', done));

/** Follows symbolic links, and skips sockets. */
export async function copyDurably(from: string, to: string): Promise<void> {
  const stats = await stat(from).catch(nullIfMissing);
  if (stats?.isFile() === true) {
    await copyFile(from, to, constants.COPYFILE_FICLONE);
    const file = await open(to, 'r+');
    try {
      await file.sync();
    } finally {
      await file.close();
    }
  } else if (stats?.isDirectory() === true) {
    await mkdir(to, { recursive: true, mode: stats.mode });
    for (const name of await readdir(from)) await copyDurably(join(from, name), join(to, name));
    await syncDirectory(to);
    await syncDirectory(dirname(to));
  }
}

export const isInside = (path: string, directory: string): boolean =>
  (resolve(path) + sep).startsWith(resolve(directory) + sep);

export const shardDirectoriesIn = (dataDir: string): ShardDirectories => ({
  sizeOf: (name) => sizeOf(join(dataDir, name)),
  copy: (from, to) =>
    copyDurably(join(dataDir, from), join(dataDir, to)).catch((cause: unknown) => {
      throw fromDiskFailure(cause, `Cannot copy ${join(dataDir, from)}`);
    }),
  remove: async (names) => {
    for (const path of names.map((name) => join(dataDir, name)))
      await rm(path, { recursive: true, force: true }).catch((cause: unknown) => {
        throw fromDiskFailure(cause, `Cannot remove the deleted replica in ${path}`);
      });
    await syncDirectory(dataDir);
  },
});
