/**
 * Synchronous `fsync` by path. Never use it on the database file while a connection is open: closing a descriptor drops the POSIX locks of
 * the process.
 */
import { closeSync, fsyncSync, openSync } from 'node:fs';
import { dirname } from 'node:path';

/** Runs work with a descriptor of the file. A file that it creates is private. */
export function withFile<T>(path: string, flags: string | number, work: (descriptor: number) => T): T {
  const descriptor = openSync(path, flags, 0o600);
  try {
    return work(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

export const syncFile = (path: string): void => withFile(path, 'r+', fsyncSync);

/** Makes the creation, renaming or removal of this file durable. */
export function syncDirectoryOf(path: string): void {
  try {
    withFile(dirname(path), 'r', fsyncSync);
  } catch (error) {
    // Windows and some network file systems cannot sync a directory.
    if (!/^(EPERM|EACCES|EISDIR|EINVAL|ENOTSUP)$/.test((error as NodeJS.ErrnoException).code ?? ''))
      throw error;
  }
}
