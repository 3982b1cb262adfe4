/**
 * A checksum of every page of the database, on the writer thread. SQLite has none, and our binding offers no VFS that could add them.
 *
 * Only checkpoints change the main file, and only `wal-file.ts` starts them. Before each, {@link PageChecksums.update} takes the new
 * checksums from the WAL, and makes first the WAL and then them durable. So after a crash, every page either matches its stored checksum or
 * is in the WAL.
 *
 * A write to a corrupt page would give it a valid checksum. So `update` first verifies the old version of each page, which is still in the
 * main file.
 */
import { closeSync, fstatSync, openSync, statSync, writeSync } from 'node:fs';
import { ChecksumFile, type Checksums, readChecksums } from '../checksum-file.ts';
import {
  computeChecksums,
  type MainFile,
  mismatchIn,
  recover,
  type Recovered,
  recoverFrom,
  unexplained,
} from './checksum-recovery.ts';
import { syncFile, withFile } from '../../files/durable-files.ts';
import { CorruptFile } from '../../sqlite/node-failures.ts';
import { checksumOf, noChecksum, readAt } from '../../files/pages.ts';
import { pageOffsetOf, readFrames, type WalFrames, type WalPosition } from './wal-frames.ts';

/** The state of the database after a commit. */
export interface Commit {
  readonly frames: number;
  readonly appliedIndex: number;
}

/** The pages of a snapshot. Each is either in the main file, or at the same offset in the snapshot's own file. */
export interface PinnedPages {
  readonly pageBytes: number;
  readonly checksums: Uint32Array;
}

/** A snapshot that is being read. */
interface Pin {
  readonly descriptor: number;
  /** 1 for each page that has been copied. It is shared memory, so that another thread can continue. */
  readonly isCopied: Uint8Array;
}

/** By the path of the snapshot's file. */
export type Pins = ReadonlyMap<string, Pin>;

const schemaVersionOffset = 40;

export class PageChecksums {
  readonly #file: MainFile;
  readonly #walPath: string;
  readonly #stored: ChecksumFile;
  #known!: Checksums;
  /** Whether they are those of another thread, which may include any number of the frames. */
  #isAsStored: boolean;
  /** How much of the WAL the checksums include. */
  #position: WalPosition | null = null;
  /** The latest frames of the pages that a checkpoint has yet to copy. Their content in the main file is unknown. */
  readonly #inWal = new Map<number, number>();
  /** The last commit, until the checksums include it. */
  #commit: Commit | null = null;
  readonly #pins: Map<string, Pin>;

  /**
   * Verifies the whole database, unless it continues the work of another thread. That one has stored the checksums before each
   * checkpoint, so they lack only frames that are still in the WAL, which is read when they are needed.
   * @param pins of that thread.
   * @throws CorruptFile
   */
  constructor(file: MainFile, pins?: Pins) {
    this.#file = file;
    this.#walPath = `${file.path}-wal`;
    this.#stored = new ChecksumFile(file.path);
    this.#pins = new Map(pins);
    const stored = readChecksums(file.path);
    if (pins !== undefined) this.#checkIdentity();
    this.#isAsStored = pins !== undefined && stored !== null;
    if (stored !== null && this.#isAsStored) this.#known = stored;
    else this.#reset(recover(file, stored));
  }

  get pins(): Pins {
    return this.#pins;
  }

  get pageCount(): number {
    return this.#known.ofPages.length;
  }

  get pageBytes(): number {
    return this.#known.pageBytes;
  }

  /** Of the last commit that they include. */
  get appliedIndex(): number {
    return this.#known.version.appliedIndex;
  }

  committed(commit: Commit): void {
    this.#commit = commit;
  }

  /** Makes all commits and their checksums durable. A transaction may be open. @throws CorruptFile */
  update(): void {
    this.#checkIdentity();
    this.#recovering(() => this.#readCommits());
    if (!this.#stored.isOutdated) return;
    if (this.#position !== null) syncFile(this.#walPath);
    this.#stored.save(this.#known);
  }

  /** To be called when a checkpoint has copied the whole WAL. */
  checkpointed(): void {
    this.#inWal.clear();
  }

  /**
   * Verifies pages of the main file, and with page 1 also the WAL.
   * @returns their number, which is less than `count` at the end.
   * @throws CorruptFile
   */
  verify(first: number, count: number): number {
    this.#checkIdentity();
    if (first === 1) this.#recovering(() => this.#readCommits());
    const { ofPages, pageBytes } = this.#known;
    const length = Math.max(0, Math.min(count, ofPages.length - first + 1));
    const mismatches = (): number[] =>
      computeChecksums(this.#file, pageBytes, first, length).flatMap((checksum, at) =>
        this.#differs(first + at, checksum) ? first + at : [],
      );
    this.#recovering(() => {
      if (mismatches().length === 0) return;
      // Another program may have checkpointed the newest frames.
      this.#readCommits();
      const remaining = mismatches();
      if (remaining.length > 0) throw mismatchIn(remaining);
    });
    return length;
  }

  /**
   * Keeps the pages of the last commit readable, by copy-on-write: before a checkpoint overwrites one, it is copied into a sparse file.
   * @param path of that file, which is created.
   */
  pin(path: string): PinnedPages {
    this.#checkIdentity();
    this.#recovering(() => this.#readCommits());
    const { ofPages, pageBytes } = this.#known;
    const isCopied = new Uint8Array(new SharedArrayBuffer(ofPages.length));
    const pin = { descriptor: openSync(path, 'w', 0o600), isCopied };
    this.#pins.set(path, pin);
    const page = Buffer.allocUnsafe(pageBytes);
    if (this.#inWal.size > 0)
      withFile(this.#walPath, 'r', (wal) => {
        for (const [number, frame] of this.#inWal) {
          readAt(wal, page, pageOffsetOf(frame, pageBytes));
          // After a checkpoint of another program, the frame is gone, and the main file has the page.
          if (checksumOf(page) !== ofPages[number - 1])
            readAt(this.#file.descriptor, page, (number - 1) * pageBytes);
          preserve(pin, number, page);
        }
      });
    return { pageBytes, checksums: Uint32Array.from(ofPages) };
  }

  unpin(path: string): void {
    const pin = this.#pins.get(path);
    this.#pins.delete(path);
    if (pin !== undefined) closeSync(pin.descriptor);
  }

  close(): void {
    for (const path of this.#pins.keys()) this.unpin(path);
  }

  /** Open connections would continue with the old file, and new ones would use another. */
  #checkIdentity(): void {
    const { path, descriptor } = this.#file;
    if (statSync(path, { throwIfNoEntry: false })?.ino !== fstatSync(descriptor).ino)
      throw new CorruptFile('the file was deleted or replaced while it was open');
  }

  #recovering(check: () => void): void {
    try {
      check();
    } catch (error) {
      if (!(error instanceof CorruptFile)) throw error;
      this.#reset(recoverFrom(error, this.#file, this.#known, this.#commit?.appliedIndex));
    }
  }

  #reset({ checksums, frames }: Recovered): void {
    this.#known = checksums;
    this.#commit = null;
    this.#stored.changed(null);
    this.#include(frames);
  }

  #differs(page: number, checksum: number): boolean {
    const expected = this.#known.ofPages[page - 1] ?? noChecksum;
    return checksum !== expected && expected !== noChecksum && !this.#inWal.has(page);
  }

  #readCommits(): void {
    const commit = this.#commit;
    if (commit === null) return;
    const frames = readFrames(this.#walPath, this.pageBytes, this.#position, commit.frames);
    const valid = frames.end?.frames ?? 0;
    if (valid !== commit.frames)
      throw new CorruptFile(`its WAL is corrupt or truncated after frame ${valid}`);
    this.#verifyReplaced(frames);
    // This opens a file. If that fails, the next attempt must find the same frames.
    const version = { appliedIndex: commit.appliedIndex, schemaVersion: this.#schemaVersionAfter(frames) };
    this.#include(frames);
    if (frames.pages.length > 0) this.#known = { ...this.#known, version };
    this.#commit = null;
  }

  /** Verifies the pages that the next checkpoint will overwrite or cut off, and copies them for the snapshots. */
  #verifyReplaced(frames: WalFrames): void {
    const { ofPages, pageBytes } = this.#known;
    const replaced = new Set(frames.pages);
    if (this.#pins.size > 0)
      for (let page = (frames.pageCount ?? Infinity) + 1; page <= ofPages.length; page++) replaced.add(page);
    const suspects = new Map<number, number>();
    const bytes = Buffer.allocUnsafe(pageBytes);
    for (const page of Uint32Array.from(replaced).sort()) {
      if (page > ofPages.length || this.#inWal.has(page)) continue;
      const checksum = checksumOf(readAt(this.#file.descriptor, bytes, (page - 1) * pageBytes));
      if (this.#differs(page, checksum)) suspects.set(page, checksum);
      for (const pin of this.#pins.values()) preserve(pin, page, bytes);
    }
    const mismatches = unexplained(suspects, this.#isAsStored ? ofPages : [], frames);
    if (mismatches.length > 0) throw mismatchIn(mismatches);
  }

  #include({ first, pages, checksums, pageCount, end }: WalFrames): void {
    this.#position = end;
    this.#isAsStored = false;
    if (first === 0) this.#inWal.clear();
    if (pageCount === null) return;
    const { ofPages } = this.#known;
    const set = (page: number, checksum: number): void => {
      ofPages[page - 1] = checksum;
      this.#stored.changed(page);
    };
    while (ofPages.length < pageCount) set(ofPages.length + 1, noChecksum);
    ofPages.length = pageCount;
    for (const [at, page] of pages.entries()) {
      if (page > pageCount) continue;
      set(page, checksums[at] as number);
      this.#inWal.set(page, first + at);
    }
  }

  /** It is in the header of page 1. */
  #schemaVersionAfter({ first, pages }: WalFrames): number {
    const at = pages.lastIndexOf(1);
    if (at === -1) return this.#known.version.schemaVersion;
    const offset = pageOffsetOf(first + at, this.pageBytes) + schemaVersionOffset;
    return withFile(this.#walPath, 'r', (wal) => readAt(wal, Buffer.alloc(4), offset).readUInt32BE());
  }
}

function preserve({ descriptor, isCopied }: Pin, page: number, bytes: Buffer): void {
  if (isCopied[page - 1] !== 0) return;
  isCopied[page - 1] = 1;
  try {
    writeSync(descriptor, bytes, 0, bytes.length, (page - 1) * bytes.length);
  } catch {
    // The disk is full. The snapshot fails when it reaches this page, and writes continue.
  }
}
