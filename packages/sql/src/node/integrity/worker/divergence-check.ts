/**
 * Detects replicas that have diverged, at a cost that does not depend on the size of the database.
 *
 * The Raft log is divided into blocks of 1,024 entries. Each replica computes a checksum of a block's results and, at its end, of the next few rows in
 * a scan of all tables. The node that accepts a write attaches its latest checksum, and every replica compares that with its own. So different results
 * are detected immediately, and any other difference when the scan reaches it.
 */
import { crc32 } from 'node:zlib';
import { packPlain, unpackPlain } from '@cluster/core/thread';
import type { SqlValue } from '@cluster/transactions';
import type { CopyMark } from '../../../commands.ts';
import { scriptRules } from '../../../script.ts';
import type { Connection } from '../../sqlite/connection.ts';
import { reserved } from '../../sqlite/authorizer.ts';
import { metaValue } from '../../sqlite/internal-schema.ts';
import { isNodeFailure } from '../../sqlite/node-failures.ts';
import { quotedName, rowIdOf } from '../../sqlite/row-ids.ts';

const method = 1;
const blockEntries = 1024;
/** Before command version 3, the scan restarts after so many blocks. A replica that was upgraded in the middle of a scan joins at that point. */
const scanBlocks = 4096;
/** The value of `walking` since command version 3. All replicas began the scan at that entry, so it need not restart, and reaches every row. */
const continuous = 2;
const rowsPerBlock = 256;
const bytesPerBlock = 256 * 1024;
const sumsKept = 64;
/** The position before the first row of the first table. */
const firstTable = { at_table: '', after_row: 0 } as const;

interface Progress {
  /** The block of the last entry. */
  block: number;
  sum: number;
  /** Whether the checksum includes all entries of the block. */
  whole: number;
  /** Not 0 if the scan is at the same position as on the other replicas. */
  walking: number;
  /** The table where the scan continues; empty: the first one. */
  at_table: string;
  /** The key of the last scanned row of the table, as a list; 0 before the first row. */
  after_row: Uint8Array | 0;
}

export class DivergenceCheck {
  readonly #connection: Connection;
  #progress: Progress;
  /** Checksums of complete blocks since the start of this process. */
  readonly #sums = new Map<number, number>();
  #newest: CopyMark | null = null;

  constructor(connection: Connection, appliedIndex: number) {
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

  get newest(): CopyMark | null {
    return this.#newest;
  }

  /** To be called before an entry is applied. @returns the checksum of the block that is now complete, if there is one. */
  reach(index: number): CopyMark | null {
    if (blockOf(index) === this.#progress.block) return null;
    const completed = this.#finishBlock();
    const block = blockOf(index);
    const walking = metaValue(this.#connection, 'rules') >= scriptRules ? continuous : 1;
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
    if (this.#progress.walking !== 0) this.#scan();
    const { block, sum, whole, walking } = this.#progress;
    if (whole === 0 || walking === 0) return null;
    this.#sums.set(block, sum);
    this.#sums.delete(block - sumsKept);
    return (this.#newest = { method, block, sum });
  }

  #scan(): void {
    // The order of rows in SQLite's own tables is not determined.
    const tables = this.#connection.all<{ name: string }>(
      `SELECT name FROM temp.pragma_table_list WHERE schema = 'main' AND type IN ('table', 'shadow')
       AND substr(name, 1, ${reserved.length}) <> '${reserved}' AND substr(name, 1, 7) <> 'sqlite_' ORDER BY name`,
    );
    const progress = this.#progress;
    const table = tables.find(({ name }) => name >= progress.at_table);
    if (table === undefined) {
      Object.assign(progress, firstTable);
      return;
    }
    if (table.name !== progress.at_table) progress.after_row = 0;
    progress.at_table = table.name;
    if (!this.#trySumRows(table.name)) return;
    // The next block continues with the next table, and after the last one with the first. This name sorts directly after the current one,
    // and before every longer one.
    progress.at_table = `${table.name}\u0001`;
    progress.after_row = 0;
  }

  /** A table that cannot be scanned, such as one with the maximum number of columns, is skipped on every replica. */
  #trySumRows(table: string): boolean {
    try {
      return this.#sumRows(table);
    } catch (error) {
      if (isNodeFailure(error)) throw error;
      return true;
    }
  }

  /** Adds the next rows of a table to the checksum. @returns whether the table is complete. */
  #sumRows(table: string): boolean {
    const progress = this.#progress;
    const { key, stored } = this.#columnsOf(table);
    if (key.length === 0) return true;
    const after = progress.after_row === 0 ? [] : (unpackPlain(progress.after_row) as SqlValue[]);
    const where = after.length === 0 ? '' : `WHERE (${key.join()}) > (${key.map(() => '?').join()})`;
    const statement = this.#connection.database.prepare(
      `SELECT ${[...key, ...stored].join()} FROM ${quotedName(table)} ${where} ORDER BY ${key.join()} LIMIT ${rowsPerBlock}`,
    );
    let [rows, bytes] = [0, 0];
    for (const row of statement.rows(after)) {
      for (const value of row) {
        progress.sum = sumOf(value, progress.sum);
        bytes += typeof value === 'string' || value instanceof Uint8Array ? value.length : 8;
      }
      progress.after_row = packPlain(row.slice(0, key.length));
      rows++;
      if (bytes > bytesPerBlock) return false;
    }
    return rows < rowsPerBlock;
  }

  /** Leaves out columns that are computed when they are read: that may fail, and may need the time of a statement. */
  #columnsOf(table: string): { readonly key: readonly string[]; readonly stored: readonly string[] } {
    const columns = this.#connection.all<{ name: string; pk: number; hidden: number }>(
      'SELECT name, pk, hidden FROM temp.pragma_table_xinfo(?)',
      table,
    );
    const id = rowIdOf(this.#connection, table);
    const primary = columns.filter(({ pk }) => pk > 0).sort((a, b) => a.pk - b.pk);
    return {
      key: id === null ? primary.map(({ name }) => quotedName(name)) : [id],
      stored: columns.filter(({ hidden }) => hidden !== 2).map(({ name }) => quotedName(name)),
    };
  }
}

const blockOf = (index: number): number => Math.floor(index / blockEntries);

function sumOf(value: SqlValue, seed: number): number {
  if (value instanceof Uint8Array) return crc32(value, crc32('bytes', seed));
  return crc32(`${typeof value} ${String(value)}`, seed);
}
