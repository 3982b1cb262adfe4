/**
 * The directories of the shards on a simulated disk. It is not for real files: a `Disk` cannot remove a directory, and closing a descriptor
 * would release the database's POSIX locks.
 */
import type { Disk, DiskFile } from '@cluster/core';
import { toPromise } from '@cluster/core/support';
import { directoryOf, readStateFile, replaceStateFile } from '../../base/state-file.ts';
import { codeOf } from '../../base/errors.ts';
import type { ShardDirectories } from './ports.ts';

const nullIfMissing = (error: unknown): null => {
  if (codeOf(error) === 'DISK_NOT_FOUND' || codeOf(error) === 'DISK_WRONG_KIND') return null;
  throw error;
};

export function directoriesOn(disk: Disk): ShardDirectories {
  const list = (path: string): Promise<readonly string[] | null> =>
    toPromise<readonly string[]>((done) => disk.list(path, done)).catch(nullIfMissing);
  const fileSize = async (path: string): Promise<number> => {
    const file = await toPromise<DiskFile>((done) => disk.open(path, { create: false }, done));
    try {
      return await toPromise<number>((done) => file.size(done));
    } finally {
      await toPromise<void>((done) => file.close(done));
    }
  };
  const sizeOf = async (path: string): Promise<number> => {
    const names = await list(path);
    if (names === null) return (await fileSize(path).catch(nullIfMissing)) ?? 0;
    let bytes = 0;
    for (const name of names) bytes += await sizeOf(`${path}/${name}`);
    return bytes;
  };
  const remove = async (path: string): Promise<unknown> => {
    const names = await list(path);
    if (names === null) return toPromise<void>((done) => disk.remove(path, done)).catch(nullIfMissing);
    for (const name of names) await remove(`${path}/${name}`);
    return toPromise<void>((done) => disk.syncDirectory(path, done));
  };
  const copy = async (from: string, to: string): Promise<void> => {
    const names = await list(from);
    if (names === null) {
      const bytes = await readStateFile(disk, from);
      return bytes === null ? undefined : replaceStateFile(disk, to, bytes);
    }
    await toPromise<void>((done) => disk.makeDirectory(to, done));
    for (const name of names) await copy(`${from}/${name}`, `${to}/${name}`);
    await toPromise<void>((done) => disk.syncDirectory(directoryOf(to), done));
  };
  return {
    copy,
    sizeOf,
    remove: async (names) => {
      await Promise.all(names.map(remove));
    },
  };
}
