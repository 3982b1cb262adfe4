/** Small files in the data directory that are read and replaced whole. */
import type { Disk, DiskFile } from '@cluster/core';
import { toPromise } from '@cluster/core/support';

/**
 * Programs keep files of their own in the data directory. So every new name there, or in a database directory, starts with this prefix,
 * unless it is inside a directory that docs/guides/disk-faults.md already reserves.
 */
export const reservedPrefix = '_cluster.';

export async function withFile<T>(disk: Disk, path: string, use: (file: DiskFile) => Promise<T>): Promise<T> {
  const file = await toPromise<DiskFile>((done) => disk.open(path, { create: true }, done));
  try {
    return await use(file);
  } finally {
    await toPromise<void>((done) => file.close(done));
  }
}

export const directoryOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')));

/** @returns the first `bytesMax` bytes; null if there is no such file. */
export async function readStateFile(
  disk: Disk,
  name: string,
  bytesMax = Infinity,
): Promise<Uint8Array | null> {
  const names = await toPromise<readonly string[]>((done) => disk.list(directoryOf(name), done)).catch(
    (): string[] => [],
  );
  if (!names.includes(name.slice(name.lastIndexOf('/') + 1))) return null;
  return withFile(disk, name, async (file) => {
    const size = await toPromise<number>((done) => file.size(done));
    return toPromise<Uint8Array>((done) => file.read(0, Math.min(size, bytesMax), done));
  });
}

/** Replaces the file atomically. Calls for one file must not overlap. @param next a temporary file in the same directory. */
export async function replaceStateFile(
  disk: Disk,
  name: string,
  bytes: Uint8Array,
  next = `${name}.new`,
): Promise<void> {
  await withFile(disk, next, async (file) => {
    await toPromise<void>((done) => file.truncate(0, done));
    await toPromise<void>((done) => file.write(0, bytes, done));
    await toPromise<void>((done) => file.sync(done));
  });
  await toPromise<void>((done) => disk.rename(next, name, done));
  await toPromise<void>((done) => disk.syncDirectory(directoryOf(name), done));
}
