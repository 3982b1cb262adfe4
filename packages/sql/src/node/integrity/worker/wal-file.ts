/**
 * Runs all checkpoints, so that the page checksums are updated first, and keeps SQLite's WAL file small.
 *
 * SQLite resets the WAL only when no reader uses it. While queries overlap, one always does, and the file grows without bound. So when it
 * is large, the writer runs a blocking checkpoint with a short timeout. SQLite also does not free the space of a rolled-back transaction.
 */
import { statSync, truncateSync } from 'node:fs';
import type { DatabaseFile, PreparedStatement } from '../../sqlite/driver.ts';
import { isNodeFailure, isSystemError } from '../../sqlite/node-failures.ts';
import type { PageChecksums } from './page-checksums.ts';
import { walBytes } from './wal-frames.ts';
import type { WorkerPorts } from '../../worker-ports.ts';

const bytesMax = 16 * 1024 * 1024;
/** Each checkpoint flushes several files, and most pages have changed again by the next. These frames fit into `bytesMax`. */
const framesPerCheckpoint = 4000;
/** How often the size is checked. In that time, no disk writes more than a few times `bytesMax`. */
const everyMs = 50;
/** Writes are blocked for this long. A longer query keeps the WAL from being reset until the next attempt. */
const checkpointWaitMs = 100;
/** For the node's budget, which may try many files. It stays well below the time after which a shared thread counts as blocked. */
const budgetWaitMs = 25;
/** With few writes, frames are verified and copied after this time. */
const ageMaxMs = 10_000;

export class WalFile {
  readonly #database: DatabaseFile;
  readonly #path: string;
  readonly #clock: WorkerPorts['clock'];
  readonly #checksums: PageChecksums | undefined;
  readonly #progress: PreparedStatement;
  #frames = 0;
  /** The number of frames at the last checkpoint; 0 after a reset of the WAL. */
  #framesAtCheckpoint = 0;
  #checkpointMs = -Infinity;
  #nextBytes = bytesMax;
  #checkedMs = 0;

  constructor(database: DatabaseFile, path: string, clock: WorkerPorts['clock'], checksums?: PageChecksums) {
    this.#clock = clock;
    this.#database = database;
    this.#path = `${path}-wal`;
    this.#checksums = checksums;
    // Otherwise the file would keep its size when SQLite resets the WAL by itself.
    database.exec(`PRAGMA journal_size_limit = ${bytesMax}`);
    database.exec('PRAGMA wal_autocheckpoint = 0');
    this.#progress = database.prepare('PRAGMA wal_checkpoint(NOOP)');
  }

  get bytes(): number {
    return statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0;
  }

  /** To be called after every commit. */
  committed(appliedIndex: number): void {
    this.#frames = this.#readProgress().frames;
    if (this.#frames < this.#framesAtCheckpoint) this.#framesAtCheckpoint = 0;
    this.#checksums?.committed({ frames: this.#frames, appliedIndex });
  }

  /**
   * To be called instead of `committed` by a writer that continues the work of another thread. A WAL that is fully checkpointed must not
   * be read again, because any transaction may reset it, even one that is rolled back. The stored checksums include it, unless another
   * program has run the checkpoint.
   */
  inherited(appliedIndex: number): void {
    const { frames, copied } = this.#readProgress();
    if (copied < frames || this.#checksums?.appliedIndex !== appliedIndex) this.committed(appliedIndex);
    else this.#frames = this.#framesAtCheckpoint = frames;
  }

  /** Runs a checkpoint if one is due. To be called outside a transaction. */
  shorten(): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#checkedMs >= everyMs) {
      this.#checkedMs = nowMs;
      if (this.bytes >= this.#nextBytes) return this.truncate();
    }
    if (this.#frames >= this.#framesAtCheckpoint + framesPerCheckpoint) this.#checkpoint('PASSIVE', 0);
  }

  /** Empties the WAL, which also shrinks the main file after a `VACUUM`. To be called outside a transaction. */
  truncate(waitMs = checkpointWaitMs): void {
    this.#checkpoint('TRUNCATE', waitMs);
    this.#nextBytes = this.bytes + bytesMax;
  }

  /** Empties the WAL now, or with a later batch if a transaction is open. See `wal-budget.ts`. */
  truncateSoon(): void {
    if (this.#database.isTransaction) this.#nextBytes = 0;
    else this.truncate(budgetWaitMs);
  }

  /** Empties the WAL if there has been no checkpoint for a while, and nothing blocks it. */
  truncateIfOld(): void {
    const isOld = this.#clock.nowMs() - this.#checkpointMs >= ageMaxMs;
    if (isOld && !this.#database.isTransaction && this.bytes > 0) this.truncate(0);
  }

  /** Truncates what a rolled-back transaction has left, also on a full disk. To be called by the writer, outside a transaction. */
  cutOffUndone(): void {
    const [pageBytes] = this.#database.prepare('PRAGMA page_size').first() as readonly bigint[];
    const usedBytes = walBytes(this.#readProgress().frames, Number(pageBytes));
    if (usedBytes < this.bytes) truncateSync(this.#path, usedBytes);
  }

  /** Where the disk is full, the files stay as they are. @throws CorruptFile */
  #checkpoint(mode: 'PASSIVE' | 'TRUNCATE', waitMs: number): void {
    this.#checkpointMs = this.#clock.nowMs();
    this.#framesAtCheckpoint = this.#frames;
    this.#database.exec(`PRAGMA busy_timeout = ${waitMs}`);
    try {
      this.#checksums?.update();
      this.#database.exec(`PRAGMA wal_checkpoint(${mode})`);
      const { frames, copied } = this.#readProgress();
      this.#frames = this.#framesAtCheckpoint = frames;
      if (copied === frames) this.#checksums?.checkpointed();
    } catch (error) {
      // What the file holds is committed, and must not be applied again.
      if (!isSystemError(error) && !isNodeFailure(error)) throw error;
    } finally {
      this.#database.exec('PRAGMA busy_timeout = 60000');
    }
  }

  #readProgress(): { readonly frames: number; readonly copied: number } {
    const [, frames, copied] = this.#progress.first() as readonly bigint[];
    return { frames: Number(frames), copied: Number(copied) };
  }
}
