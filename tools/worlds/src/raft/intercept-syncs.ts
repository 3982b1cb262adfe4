/** A disk whose fsync calls can be observed or left out. */
import type { Disk, DiskFile, Done } from '@cluster/core';

/** Gets each sync of a file or directory. It calls `sync` to carry it out, and `done` to report the outcome. */
export type SyncInterceptor = (done: Done<void>, sync: (done: Done<void>) => void) => void;

export function interceptSyncs(disk: Disk, intercept: SyncInterceptor): Disk {
  const wrap = (file: DiskFile): DiskFile => ({
    path: file.path,
    size: (done) => file.size(done),
    read: (offset, length, done) => file.read(offset, length, done),
    write: (offset, bytes, done) => file.write(offset, bytes, done),
    allocate: (length, done) => file.allocate(length, done),
    truncate: (length, done) => file.truncate(length, done),
    close: (done) => file.close(done),
    sync: (done) => intercept(done, (real) => file.sync(real)),
  });
  return {
    makeDirectory: (path, done) => disk.makeDirectory(path, done),
    list: (path, done) => disk.list(path, done),
    open: (path, options, done) =>
      disk.open(path, options, (outcome) =>
        done(outcome.ok ? { ok: true, value: wrap(outcome.value) } : outcome),
      ),
    rename: (from, to, done) => disk.rename(from, to, done),
    remove: (path, done) => disk.remove(path, done),
    syncDirectory: (path, done) => intercept(done, (real) => disk.syncDirectory(path, real)),
  };
}
