/**
 * Monitors free space on the database's disk. The Raft log is usually on the same disk, and stops when it cannot write. So the last
 * mebibytes are reserved for it, and no write fills the disk repeatedly.
 */
import type { WorkerPorts } from '../worker-ports.ts';
import { full, isFull } from '../sqlite/node-failures.ts';

const mebibyte = 1024 * 1024;
const reservedBytes = 16 * mebibyte;
/** A check takes as long as a small write. */
const pollMs = 1000;
/** A batch that did not fit runs again after this time anyway: another file may have taken the space for a moment. */
const tooLargeMs = 60_000;

export class DiskSpace {
  readonly #directory: string;
  readonly #ports: WorkerPorts;
  /** The batch that did not fit, by its last log index, and the free space at that time. */
  #tooLarge = { lastIndex: -1, freeBytes: 0, untilMs: 0 };
  #isUsedUp = false;
  #nextPollMs = 0;

  constructor(directory: string, ports: WorkerPorts) {
    this.#directory = directory;
    this.#ports = ports;
  }

  /** Whether only the space reserved for the Raft log is left. */
  get isUsedUp(): boolean {
    if (this.#ports.clock.nowMs() >= this.#nextPollMs) {
      this.#isUsedUp = this.freeBytes < reservedBytes;
      this.#nextPollMs = this.#ports.clock.nowMs() + pollMs;
    }
    return this.#isUsedUp;
  }

  /** @throws Error like SQLite's for a full disk, if these bytes would use the space reserved for the Raft log */
  checkRoomFor(bytes: number): void {
    if (this.freeBytes - bytes < reservedBytes) throw new Error(full);
  }

  /** Whether the error means a full disk. SQLite returns the same one for a table that has run out of rowids. */
  isCauseOf(error: unknown): boolean {
    return isFull(error) && this.freeBytes < mebibyte;
  }

  /** To be called when the batch that did not fit is rolled back. */
  noteTooLarge(lastIndex: number): void {
    this.#tooLarge = {
      lastIndex,
      freeBytes: this.freeBytes,
      untilMs: this.#ports.clock.nowMs() + tooLargeMs,
    };
  }

  /** Whether the batch did not fit, and there is no more space than then. */
  isTooLarge(lastIndex: number): boolean {
    const { lastIndex: index, freeBytes, untilMs } = this.#tooLarge;
    return (
      lastIndex === index && this.#ports.clock.nowMs() < untilMs && this.freeBytes < freeBytes + mebibyte
    );
  }

  get freeBytes(): number {
    return this.#ports.freeBytes(this.#directory);
  }
}
