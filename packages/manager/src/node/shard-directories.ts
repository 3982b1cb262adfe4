/** The directories of the counted shards, on a real file system. */
import { lstat, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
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

export const shardDirectoriesIn = (dataDir: string): ShardDirectories => ({
  sizeOf: (name) => sizeOf(join(dataDir, name)),
  remove: async (names) => {
    for (const path of names.map((name) => join(dataDir, name)))
      await rm(path, { recursive: true, force: true }).catch((cause: unknown) => {
        throw fromDiskFailure(cause, `Cannot remove the deleted replica in ${path}`);
      });
    await toPromise<void>((done) => fileDisk(dataDir).syncDirectory('', done));
  },
});
