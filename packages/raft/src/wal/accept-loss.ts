/**
 * Records that an operator accepts what a write-ahead log has lost, so that a sole voter starts with it.
 *
 * The loss itself stays in the storage records: a group with other voters still restricts its vote until it has caught up.
 */
import type { Disk, DiskFile } from '@cluster/core';
import { type Task, wait } from '@cluster/core/support';
import type { RecoveredLog } from '../ports.ts';
import { trailingZeroBytes } from './format.ts';
import { emptyMark, HighWaterMark } from './high-water-mark.ts';
import { cutWal, inspectWal, type WalReport, type WalSegmentReport } from './repair.ts';
import { WriteAheadLog } from './write-ahead-log.ts';

/** Truncates the log at its corruption, if it has any, and accepts the loss. @returns the report from before. */
export function* acceptLoss(disk: Disk, directory: string): Task<WalReport> {
  const report = yield* cutWal(disk, directory);
  const isCut = report.segments.some(({ corruption }) => corruption !== null);
  const { hasLostEnd, problem } = isCut ? yield* inspectWal(disk, directory) : report;
  if (!hasLostEnd || problem !== null) return report;
  const log = new WriteAheadLog({ disk, directory, cacheBytes: 0 });
  try {
    yield* acceptInRecords(log);
  } finally {
    yield* wait<void>((done) => log.close(done));
  }
  const after = yield* inspectWal(disk, directory);
  if (!after.hasLostEnd) return report;
  // No storage record is left, so the evidence is the end of the file, and the mark.
  const last = after.segments.at(-1);
  if (last !== undefined && last.frames > 0) yield* appendZeros(disk, last);
  yield* HighWaterMark.replace(disk, directory, emptyMark);
  return report;
}

function* appendZeros(disk: Disk, { path, bytes }: WalSegmentReport): Task<void> {
  const file = yield* wait<DiskFile>((done) => disk.open(path, { create: false }, done));
  try {
    yield* wait<void>((done) => file.allocate(bytes + trailingZeroBytes, done));
    yield* wait<void>((done) => file.sync(done));
  } finally {
    yield* wait<void>((done) => file.close(done));
  }
}

/** Opening the log has copied the loss from the mark into the records. */
function* acceptInRecords(log: WriteAheadLog): Task<void> {
  const groups = yield* wait<ReadonlyMap<number, boolean>>((done) => log.listGroups(done));
  for (const [groupId, isDeleted] of groups) {
    if (isDeleted) continue;
    const { hardState, storage } = yield* wait<RecoveredLog>((done) =>
      log.recover(groupId, done, { acceptsOutline: true }),
    );
    if (storage?.loss === undefined) continue;
    const accepted = { ...storage, isLossAccepted: true } as const;
    const write = { hardState, base: null, truncateAfter: null, entries: [], storage: accepted };
    yield* wait<void>((done) => log.write(groupId, write, done));
  }
}
