/** Keeps snapshots from taking the disk space that writes need. */
import { ClusterError, type Disk } from '@cluster/core';
import { type Task, wait } from '@cluster/core/support';

const mebibyte = 1024 * 1024;
/** The space that a snapshot leaves for the Raft log and the state machine: as much as it takes itself, within these bounds. */
const reservedBytes = { min: 24 * mebibyte, max: 64 * mebibyte };
/** Smaller snapshots take less than the log allocates at a time. */
const uncheckedBytes = mebibyte;

/**
 * @param leftBytes what remains to be written of a snapshot of `totalBytes`.
 * @throws ClusterError `DISK_FULL`
 */
export function* checkSpace(disk: Disk, totalBytes: number, leftBytes: number): Task<void> {
  if (disk.freeBytes === undefined || totalBytes <= uncheckedBytes) return;
  const freeBytes = yield* wait<number>((done) => disk.freeBytes?.(done));
  const neededBytes = leftBytes + Math.min(reservedBytes.max, Math.max(reservedBytes.min, totalBytes));
  if (freeBytes >= neededBytes) return;
  throw new ClusterError({
    code: 'DISK_FULL',
    fault: 'environment',
    message: `A snapshot needs ${Math.ceil(neededBytes / mebibyte)} MiB of free disk space, and this node has ${Math.floor(freeBytes / mebibyte)} MiB.`,
    advice: 'Free disk space, or enlarge the volume.',
    retry: 'safe',
  });
}
