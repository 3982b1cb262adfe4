/**
 * Inspects a damaged write-ahead log, and cuts it off where the damage begins. A person uses this, never a node.
 *
 * A log that is damaged in the middle is not opened, because the lost part may have been acknowledged: a vote, or an
 * entry that was committed with it. After cutting, the log opens again, but the lost part does not return. This is safe
 * only if the node does not vote with what is left: because it is removed from its group and joins again under a new
 * name, or because somebody only wants to read its data.
 */
import { ClusterError, type Disk, type DiskFile, type Task, wait } from '@cluster/core';
import { frameOverheadBytes, readRecords, segmentHeaderBytes, segmentNumber } from './format.ts';
import { Groups } from './groups.ts';
import { type ScannedSegment, scanSegment } from './segment-scan.ts';

/** The state of one WAL segment. */
export interface WalSegmentReport {
  readonly path: string;
  /** The number of valid frames from the start of the segment. */
  readonly frames: number;
  /** The offset after the last valid frame. */
  readonly soundBytes: number;
  readonly bytes: number;
  /** The corruption after the valid frames; null if there is none, or only a torn tail. */
  readonly damage: string | null;
}

/** The state of a write-ahead log, and where it is corrupt. */
export interface WalReport {
  /** Oldest first, up to the first corrupt segment. Later ones cannot be verified. */
  readonly segments: readonly WalSegmentReport[];
  /** The paths of the segments after the corrupt one. */
  readonly behindDamage: readonly string[];
  /** An inconsistency between valid segments, e.g. a missing first segment. */
  readonly problem: string | null;
}

/** Reads a log without changing anything. No other process may have it open. */
export function* inspectWal(disk: Disk, directory: string): Task<WalReport> {
  const names = yield* wait<readonly string[]>((done) => disk.list(directory, done));
  const paths = names
    .filter((name) => segmentNumber(name) !== undefined)
    .map((name) => `${directory}/${name}`);
  const groups = new Groups();
  const segments: WalSegmentReport[] = [];
  let before: ScannedSegment | null = null;
  for (const [at, path] of paths.entries()) {
    const inspected: Inspected = yield* inspectSegment(disk, path, {
      chain: before?.chain ?? null,
      isLast: at === paths.length - 1,
      groups,
    });
    segments.push(inspected.report);
    if (inspected.report.damage !== null) {
      return { segments, behindDamage: paths.slice(at + 1), problem: null };
    }
    before = inspected.scanned;
  }
  return { segments, behindDamage: [], problem: groups.problem ?? groups.missing() };
}

/**
 * Cuts off a damaged log where the damage begins. The removed part is kept beside it, under names that end in
 * `.damaged`. Read first what this means: in the comment at the top of this file, or in the README.
 *
 * @returns the report that it relied on. If the report shows no damage, nothing was changed.
 */
export function* cutWal(disk: Disk, directory: string): Task<WalReport> {
  const report = yield* inspectWal(disk, directory);
  const damaged = report.segments.find(({ damage }) => damage !== null);
  if (damaged === undefined) return report;
  // The latest segment is renamed first, so that a crash in between leaves no gap.
  for (const path of report.behindDamage.toReversed()) yield* setAside(disk, path);
  yield* copyAside(disk, damaged);
  yield* wait<void>((done) => disk.syncDirectory(directory, done));
  if (damaged.frames === 0) yield* wait<void>((done) => disk.remove(damaged.path, done));
  else yield* truncate(disk, damaged);
  yield* wait<void>((done) => disk.syncDirectory(directory, done));
  return report;
}

interface Inspected {
  readonly report: WalSegmentReport;
  readonly scanned: ScannedSegment | null;
}

function* inspectSegment(
  disk: Disk,
  path: string,
  { chain, isLast, groups }: { chain: ScannedSegment['chain'] | null; isLast: boolean; groups: Groups },
): Task<Inspected> {
  const file = yield* wait<DiskFile>((done) => disk.open(path, { create: false }, done));
  const number = segmentNumber(path.slice(path.lastIndexOf('/') + 1)) ?? 0;
  let frames = 0;
  let soundBytes = 0;
  const onFrame = (records: Uint8Array, offset: number): void => {
    if (!readRecords(records, groups))
      groups.problem ??= `the frame at offset ${offset} of ${path} holds records of an unknown kind`;
    frames++;
    soundBytes = offset + records.length + frameOverheadBytes;
  };
  let scanned: ScannedSegment | null = null;
  let damage: string | null = null;
  try {
    scanned = yield* scanSegment({ file, number, chain, isLast, onFrame });
  } catch (error) {
    if (!ClusterError.is(error) || error.code !== 'RAFT_LOG_DAMAGED') throw error;
    damage = error.message;
  }
  const bytes = yield* wait<number>((done) => file.size(done));
  yield* wait<void>((done) => file.close(done));
  return { report: { path, frames, soundBytes, bytes, damage }, scanned };
}

function* setAside(disk: Disk, path: string): Task<void> {
  yield* wait<void>((done) => disk.rename(path, `${path}.damaged`, done));
}

const copyBytes = 1024 * 1024;

function* copyAside(disk: Disk, { path, bytes }: WalSegmentReport): Task<void> {
  const from = yield* wait<DiskFile>((done) => disk.open(path, { create: false }, done));
  const to = yield* wait<DiskFile>((done) => disk.open(`${path}.damaged`, { create: true }, done));
  for (let at = 0; at < bytes; at += copyBytes) {
    const piece = yield* wait<Uint8Array>((done) => from.read(at, copyBytes, done));
    yield* wait<void>((done) => to.write(at, piece, done));
  }
  yield* wait<void>((done) => to.sync(done));
  yield* wait<void>((done) => to.close(done));
  yield* wait<void>((done) => from.close(done));
}

function* truncate(disk: Disk, { path, soundBytes }: WalSegmentReport): Task<void> {
  const file = yield* wait<DiskFile>((done) => disk.open(path, { create: false }, done));
  yield* wait<void>((done) => file.truncate(Math.max(soundBytes, segmentHeaderBytes), done));
  yield* wait<void>((done) => file.sync(done));
  yield* wait<void>((done) => file.close(done));
}
