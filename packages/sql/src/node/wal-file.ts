/**
 * Keeps SQLite's WAL file small.
 *
 * SQLite resets the WAL only when no reader uses it. While queries overlap, one always does, and the file grows without bound. So when it is large, the
 * writer runs a blocking checkpoint with a short timeout. SQLite also does not free the space of a rolled-back transaction.
 */
import { statSync, truncateSync } from 'node:fs';
import type { DatabaseFile } from './driver.ts';
import { isNodeFailure } from './node-failures.ts';

const bytesMax = 16 * 1024 * 1024;
/** How often the size is looked up. Meanwhile, no disk writes more than some times `bytesMax`. */
const everyMs = 50;
/** Writes wait as long. A query that takes longer keeps the file, until the next attempt. */
const checkpointWaitMs = 100;
// https://sqlite.org/fileformat2.html#the_write_ahead_log
const fileHeaderBytes = 32;
const frameHeaderBytes = 24;

export class WalFile {
  readonly #database: DatabaseFile;
  readonly #path: string;
  #nextBytes = bytesMax;
  #checkedMs = 0;

  constructor(database: DatabaseFile, path: string) {
    this.#database = database;
    this.#path = `${path}-wal`;
    // When SQLite begins the file anew by itself, it would otherwise keep its size.
    database.exec(`PRAGMA journal_size_limit = ${bytesMax}`);
    // Each copy of the file into the database flushes both, and most pages have changed again by the next.
    database.exec('PRAGMA wal_autocheckpoint = 4000');
  }

  /** To be called outside a transaction. Where the disk is full, the file stays as it is. */
  shorten(): void {
    const nowMs = performance.now();
    if (nowMs - this.#checkedMs < everyMs) return;
    this.#checkedMs = nowMs;
    if (this.#bytes < this.#nextBytes) return;
    this.#database.exec(`PRAGMA busy_timeout = ${checkpointWaitMs}`);
    try {
      this.#database.exec('PRAGMA wal_checkpoint(TRUNCATE)');
    } catch (error) {
      // What the file holds is committed, and must not be applied again.
      if (!isNodeFailure(error)) throw error;
    } finally {
      this.#database.exec('PRAGMA busy_timeout = 60000');
    }
    this.#nextBytes = this.#bytes + bytesMax;
  }

  /** Cuts off what an undone transaction has left, also on a full disk. To be called by the writer, outside a transaction. */
  cutOffUndone(): void {
    const [, frames] = this.#database.prepare('PRAGMA wal_checkpoint(NOOP)').first() as readonly bigint[];
    const [pageBytes] = this.#database.prepare('PRAGMA page_size').first() as readonly bigint[];
    const usedBytes = fileHeaderBytes + Number(frames) * (frameHeaderBytes + Number(pageBytes));
    if (usedBytes < this.#bytes) truncateSync(this.#path, usedBytes);
  }

  get #bytes(): number {
    return statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0;
  }
}
