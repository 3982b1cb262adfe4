/**
 * Compares a whole database with its stored checksums, and distinguishes corruption from stale checksums.
 *
 * They are stale when another program has checkpointed the WAL: an earlier release, or `sqlite3` on the file of a killed node. This
 * release stores the checksums before every checkpoint. So the main file has a later version than they have only in that case, and
 * then they are recomputed. That would hide a corrupt page, so the replica is marked as unverified, and the manager replaces it if
 * another voter is healthy.
 */
import { fstatSync, fsyncSync, writeFileSync } from 'node:fs';
import type { Checksums } from '../checksum-file.ts';
import { unverifiedMarkerOf } from '../markers.ts';
import { generalError, resultCodeOf } from '../../sqlite/driver.ts';
import { syncDirectoryOf } from '../../files/durable-files.ts';
import {
  checkpointedVersionOf,
  checkStructure,
  enableWal,
  type FileVersion,
  setAppliedIndex,
  versionOf,
} from '../../files/file-inspection.ts';
import { CorruptFile } from '../../sqlite/node-failures.ts';
import {
  checksumOf,
  chunkBytes,
  headerBytes,
  noChecksum,
  pageBytesOf,
  pagesIn,
  readAt,
} from '../../files/pages.ts';
import { readFrames, type WalFrames } from './wal-frames.ts';

/** The main file of a database. The descriptor stays open for as long as any connection does. */
export interface MainFile {
  readonly path: string;
  readonly descriptor: number;
}

/** The checksums of the main file alone, and the frames that follow it. */
export interface Recovered {
  readonly checksums: Checksums;
  readonly frames: WalFrames;
}

/**
 * At startup, before SQLite writes to the files.
 * @throws CorruptFile
 */
export function recover(file: MainFile, stored: Checksums | null): Recovered {
  if (stored === null) return adopt(file);
  const { path } = file;
  if (fstatSync(file.descriptor).size === 0) throw new CorruptFile('the file is missing or empty');
  const { actual, frames, mismatches } = compare(file, stored);
  if (mismatches.length > 0) {
    if (!isAhead(path, stored, mismatches)) throw mismatchIn(mismatches);
    // Either entries without any effect were applied, or the applied index itself is corrupt. To apply them again is right in both cases.
    if (mismatches.length === 1 && frames.pages.length === 0)
      setAppliedIndex(path, stored.version.appliedIndex);
    return adoptUnverified(file);
  }
  const version = versionOf(path);
  if (version.appliedIndex < stored.version.appliedIndex)
    throw new CorruptFile(
      `its WAL has lost the Raft log entries ${version.appliedIndex + 1} to ${stored.version.appliedIndex}`,
    );
  return { checksums: { ...stored, version, ofPages: actual }, frames };
}

/**
 * After a check has failed while the database is open.
 * @param committedIndex of the last commit, if its frames have not been read yet.
 * @throws the failure, unless another program has checkpointed the WAL
 */
export function recoverFrom(
  failure: CorruptFile,
  file: MainFile,
  known: Checksums,
  committedIndex?: number,
): Recovered {
  const { mismatches, frames } = compare(file, known);
  // Another thread had stored the checksums of that commit. The main file alone matches them all, so it has lost nothing with the WAL.
  if (committedIndex === known.version.appliedIndex && mismatches.length === 0 && frames.pages.length === 0)
    return { checksums: known, frames };
  if (mismatches.length < 2 || !isAhead(file.path, known, mismatches)) throw failure;
  return adoptUnverified(file);
}

export function mismatchIn([page, ...others]: readonly number[]): CorruptFile {
  const more = others.length === 0 ? '' : `, and so do ${others.length} more`;
  return new CorruptFile(`page ${page} fails its checksum${more}`);
}

/**
 * Removes the suspects whose mismatch the WAL explains: the stored checksum is already that of a frame, or a checkpoint has already copied
 * one.
 * @param suspects the checksums of pages in the main file that differ from the expected ones, by page.
 */
export function unexplained(
  suspects: Map<number, number>,
  expected: readonly number[],
  { pages, checksums }: WalFrames,
): number[] {
  for (const [at, page] of pages.entries())
    if (checksums[at] === suspects.get(page) || checksums[at] === expected[page - 1]) suspects.delete(page);
  return [...suspects.keys()];
}

/** The checksums of consecutive pages of the main file. */
export function computeChecksums(
  { descriptor }: MainFile,
  pageBytes: number,
  first: number,
  count: number,
): number[] {
  const checksums: number[] = [];
  const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, count * pageBytes));
  while (checksums.length < count) {
    const part = chunk.subarray(0, (count - checksums.length) * pageBytes);
    readAt(descriptor, part, (first - 1 + checksums.length) * pageBytes);
    for (const page of pagesIn(part, pageBytes)) checksums.push(checksumOf(page));
  }
  return checksums;
}

const checksumsOfAll = (file: MainFile, pageBytes: number): number[] =>
  computeChecksums(file, pageBytes, 1, Math.floor(fstatSync(file.descriptor).size / pageBytes));

function compare(
  file: MainFile,
  { pageBytes, ofPages }: Checksums,
): { readonly actual: number[]; readonly frames: WalFrames; readonly mismatches: readonly number[] } {
  const actual = checksumsOfAll(file, pageBytes);
  const suspects = new Map<number, number>();
  for (const [at, expected] of ofPages.entries())
    if (expected !== actual[at] && expected !== noChecksum) suspects.set(at + 1, actual[at] ?? noChecksum);
  const frames = readFrames(`${file.path}-wal`, pageBytes);
  return { actual, frames, mismatches: unexplained(suspects, ofPages, frames) };
}

function isAhead(path: string, { version }: Checksums, mismatches: readonly number[]): boolean {
  // In the middle of a checkpoint, the main file may be unreadable without its WAL.
  const found = readable(() => checkpointedVersionOf(path)) ?? readable(() => versionOf(path));
  if (found === null) return false;
  if (found.appliedIndex !== version.appliedIndex) return found.appliedIndex > version.appliedIndex;
  return found.schemaVersion > version.schemaVersion && mismatches.length > 1;
}

function readable(read: () => FileVersion): FileVersion | null {
  try {
    return read();
  } catch (error) {
    // A lack of memory or file descriptors must not be reported as corruption.
    if (!(error instanceof CorruptFile) && resultCodeOf(error) !== generalError) throw error;
    return null;
  }
}

/** `adopt` syncs the directory, so the marker is durable before the new checksums are. */
function adoptUnverified(file: MainFile): Recovered {
  writeFileSync(unverifiedMarkerOf(file.path), '', { mode: 0o600 });
  return adopt(file);
}

/** Takes the files as they are, if their structure is intact. */
function adopt(file: MainFile): Recovered {
  const { path, descriptor } = file;
  enableWal(path);
  checkStructure(path);
  const version = versionOf(path);
  // The checksums must not outlast the pages in a power cut.
  fsyncSync(descriptor);
  syncDirectoryOf(path);
  const pageBytes = pageBytesOf(readAt(descriptor, Buffer.alloc(headerBytes), 0));
  const ofPages = checksumsOfAll(file, pageBytes);
  return { checksums: { version, pageBytes, ofPages }, frames: readFrames(`${path}-wal`, pageBytes) };
}
