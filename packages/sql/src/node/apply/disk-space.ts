/**
 * Watches the space on the disk of the database. The log of the node is mostly on the same disk, and stops when it cannot write: it gets the
 * last mebibytes, and no write fills the disk again and again.
 */
import { statfsSync } from 'node:fs';
import { full, isFull } from '../sqlite/node-failures.ts';

const mebibyte = 1024 * 1024;
const reservedBytes = 16 * mebibyte;
/** Looking takes as long as a small write. */
const againMs = 1000;
/** A batch that did not fit runs again after this time anyway: another file may have taken the space for a moment. */
const tooLargeMs = 60_000;

export class DiskSpace {
  readonly #folder: string;
  /** A batch of the log that did not fit, by its last entry, and what was free. */
  #tooLarge = { lastIndex: -1, freeBytes: 0, untilMs: 0 };
  #isUsedUp = false;
  #nextLookMs = 0;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Whether what is left is for the log. */
  get isUsedUp(): boolean {
    if (performance.now() >= this.#nextLookMs) {
      this.#isUsedUp = this.freeBytes < reservedBytes;
      this.#nextLookMs = performance.now() + againMs;
    }
    return this.#isUsedUp;
  }

  /** @throws Error as SQLite's for a full disk, if these bytes would take what is left for the log */
  checkRoomFor(bytes: number): void {
    if (this.freeBytes - bytes < reservedBytes) throw new Error(full);
  }

  /** Whether the error is that of a full disk. SQLite returns the same one for a table that has used up its numbers. */
  isCauseOf(error: unknown): boolean {
    return isFull(error) && this.freeBytes < mebibyte;
  }

  /** To be called when the batch that did not fit is undone. */
  noteTooLarge(lastIndex: number): void {
    this.#tooLarge = { lastIndex, freeBytes: this.freeBytes, untilMs: performance.now() + tooLargeMs };
  }

  /** Whether the batch did not fit, and there is no more space than then. */
  isTooLarge(lastIndex: number): boolean {
    const { lastIndex: index, freeBytes, untilMs } = this.#tooLarge;
    return lastIndex === index && performance.now() < untilMs && this.freeBytes < freeBytes + mebibyte;
  }

  get freeBytes(): number {
    try {
      const { bavail, bsize } = statfsSync(this.#folder);
      return bavail * bsize;
    } catch {
      // Some file systems do not tell. Then SQLite says when there is no space.
      return Infinity;
    }
  }
}
