/**
 * Detects replicas that have diverged, at a cost that does not depend on the size of the database.
 *
 * The Raft log is divided into blocks of 1,024 entries. Each replica computes a checksum of a block's results and, at its end, of the next
 * few rows in a scan of all tables. The node that accepts a write attaches its latest checksum, and every replica compares that with its
 * own. So different results are detected immediately, and any other difference when the scan reaches it.
 */
import { crc32 } from 'node:zlib';
import { supports } from '../../../command-version.ts';
import type { CopyMark } from '../../../commands.ts';
import type { Connection } from '../../sqlite/connection.ts';
import { metaValue } from '../../sqlite/internal-schema.ts';
import { firstTable, type Scan, scanRows } from './row-scan.ts';

const method = 1;
const blockEntries = 1024;
/**
 * Before command version 3, the scan restarts after so many blocks. A replica that was upgraded in the middle of a scan joins at that
 * point.
 */
const scanBlocks = 4096;
/**
 * The value of `walking` since command version 3. All replicas began the scan at that entry, so it need not restart, and reaches every row.
 */
const continuous = 2;
const sumsKept = 64;

interface Progress extends Scan {
  /** The block of the last entry. */
  block: number;
  /** Whether the checksum includes all entries of the block. */
  whole: number;
  /** Not 0 if the scan is at the same position as on the other replicas. */
  walking: number;
}

export class DivergenceCheck {
  readonly #connection: Connection;
  #progress: Progress;
  /** Checksums of complete blocks since the start of this process. */
  readonly #sums: Map<number, number>;
  #newest: CopyMark | null = null;

  constructor(connection: Connection, appliedIndex: number, sums?: ReadonlyMap<number, number>) {
    this.#sums = new Map(sums);
    this.#connection = connection;
    const isNew = Number(appliedIndex === 0);
    const start = { block: blockOf(appliedIndex), sum: 0, whole: isNew, walking: isNew, ...firstTable };
    const stored = this.#stored();
    this.#progress = stored ?? start;
    if (stored !== null) return;
    // So that there is something to restore, even if the first batch is rolled back.
    this.#connection.run("INSERT INTO _cluster_copy VALUES (1, 0, 0, 0, 0, '', 0)");
    this.store();
  }

  get sums(): ReadonlyMap<number, number> {
    return this.#sums;
  }

  get newest(): CopyMark | null {
    return this.#newest;
  }

  /** To be called before an entry is applied. @returns the checksum of the block that is now complete, if there is one. */
  reach(index: number): CopyMark | null {
    if (blockOf(index) === this.#progress.block) return null;
    const completed = this.#finishBlock();
    const block = blockOf(index);
    const walking = supports(metaValue(this.#connection, 'rules'), 'continuousScan') ? continuous : 1;
    const isStart =
      walking === continuous
        ? this.#progress.walking !== continuous
        : Math.floor(block / scanBlocks) > Math.floor(this.#progress.block / scanBlocks);
    const restart = isStart ? { walking, ...firstTable } : {};
    this.#progress = { ...this.#progress, ...restart, block, sum: 0, whole: 1 };
    return completed;
  }

  count(result: Uint8Array): void {
    this.#progress.sum = crc32(result, this.#progress.sum);
  }

  /** @returns false when this replica differs from the node that accepted the write. */
  agrees({ method: theirs, block, sum }: CopyMark): boolean {
    return theirs !== method || (this.#sums.get(block) ?? sum) === sum;
  }

  /** Stores the progress, in the transaction of the batch. */
  store(): void {
    const { block, sum, whole, walking, at_table: table, after_row: row } = this.#progress;
    this.#connection.run(
      'UPDATE _cluster_copy SET block = ?, sum = ?, whole = ?, walking = ?, at_table = ?, after_row = ?',
      block,
      sum,
      whole,
      walking,
      table,
      row,
    );
  }

  /** Restores the progress after a transaction was rolled back. */
  restore(): void {
    this.#progress = this.#stored() ?? this.#progress;
  }

  #stored(): Progress | null {
    return this.#connection.all<Progress>('SELECT * FROM _cluster_copy')[0] ?? null;
  }

  #finishBlock(): CopyMark | null {
    if (this.#progress.walking !== 0) scanRows(this.#connection, this.#progress);
    const { block, sum, whole, walking } = this.#progress;
    if (whole === 0 || walking === 0) return null;
    this.#sums.set(block, sum);
    this.#sums.delete(block - sumsKept);
    return (this.#newest = { method, block, sum });
  }
}

const blockOf = (index: number): number => Math.floor(index / blockEntries);
