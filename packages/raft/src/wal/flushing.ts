/** Flushes of files and directories. Each names its purpose. */
import type { DiskFile, NextWrite } from '@cluster/core';
import { type Task, wait } from '@cluster/core/support';

/** Why a flush is made. Each of them is needed: the simulator proves it by leaving one out. */
export type FlushPurpose =
  /** A frame is written, with all writes that were queued for it. */
  | 'commit'
  /** A segment has grown, before a frame is written there. A power cut then never leaves a file that looks truncated. */
  | 'allocation'
  /** The high-water mark covers a frame that holds more than entries, or records a loss before its evidence is removed. */
  | 'highWaterMark'
  /** A new segment gets its name, after its first frame. */
  | 'segmentName'
  /** The last frame of an earlier process may not have been synced, or an unfinished frame was removed. */
  | 'recoveredFrame'
  /** The names of an earlier process's segments may not have been synced, or an unfinished segment was removed. */
  | 'recoveredNames'
  /** The directory entry of the log's directory is made durable. */
  | 'folderName'
  /** A segment that is not needed any more was removed or renamed. This comes before the next one is removed. */
  | 'removedName'
  /** An old segment is overwritten with zeros, before it can become the next one. */
  | 'spareZeros'
  /** The bytes of a snapshot are written, before it gets its name. */
  | 'snapshotData'
  /** A snapshot gets its name, before anything relies on it. */
  | 'snapshotName';

/** Called at each flush of the log. */
export type Flush = (purpose: FlushPurpose, path: string) => void;

/**
 * Writes bytes and makes them durable.
 * @param note called just before the flush.
 * @param next the disk may ignore it.
 */
export function* writeDurably(
  file: DiskFile,
  offset: number,
  bytes: Uint8Array,
  note: () => void,
  next?: NextWrite,
): Task<void> {
  if (file.writeDurably !== undefined) {
    note();
    return yield* wait<void>((done) => file.writeDurably?.(offset, bytes, done, next));
  }
  yield* wait<void>((done) => file.write(offset, bytes, done));
  note();
  yield* wait<void>((done) => file.sync(done));
}
