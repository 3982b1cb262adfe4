/** The directories of the counted shards, on a real file system. */
import { constants, copyFile, lstat, mkdir, open, readdir, rm, rmdir, stat } from 'node:fs/promises';
import { dirname, join, resolve, sep } from 'node:path';
import { fileDisk } from '@cluster/core/node';
import { fromDiskFailure } from '@cluster/core/node/support';
import { toPromise } from '@cluster/core/support';
import type { ShardDirectories } from '../replication/hosting/ports.ts';

/** A running database may remove a file at any time. */
const nullIfMissing = (cause: unknown): null => {
  const error = fromDiskFailure(cause, 'Cannot measure the directory of a shard');
  if (error.code === 'DISK_NOT_FOUND') return null;
  throw error;
};

/** The root of a mounted file system has `lost+found`, which only root can read. */
const namesIn = async (directory: string): Promise<readonly string[]> =>
  (await readdir(directory)).filter((name) => name !== 'lost+found');

async function sizeOf(directory: string): Promise<number> {
  let bytes = 0;
  for (const name of (await namesIn(directory).catch(nullIfMissing)) ?? []) {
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
    for (const name of await namesIn(from)) await copyDurably(join(from, name), join(to, name));
    await syncDirectory(to);
    await syncDirectory(dirname(to));
  }
}

/** A mount point is only emptied, and so are the directories above it. Does not follow symbolic links. @returns whether the path is gone. */
async function removeContents(path: string): Promise<boolean> {
  if ((await lstat(path).catch(nullIfMissing))?.isDirectory() !== true)
    return rm(path, { force: true }).then(() => true);
  let isEmpty = true;
  for (const name of await readdir(path))
    if (name === 'lost+found' || !(await removeContents(join(path, name)))) isEmpty = false;
  try {
    if (isEmpty) return await rmdir(path).then(() => true);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EBUSY') throw error;
  }
  // Syncing the data directory does not cover another file system.
  await syncDirectory(path);
  return false;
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
      await removeContents(path).catch((cause: unknown) => {
        throw fromDiskFailure(cause, `Cannot remove the deleted replica in ${path}`);
      });
    await syncDirectory(dataDir);
  },
});
