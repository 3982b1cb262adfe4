/**
 * Retries work of the writer after an apparent failure of this node.
 *
 * First it runs with its temporary files in the data directory, since the system's temporary directory is often small. If it fails
 * again, the cause may be a statement: SQLite reports a full disk for a table without free rowids, and a trigger can raise any
 * message. A run that writes no file tells the two apart. It keeps all its changes in memory, so it is never made while space or
 * file descriptors are short.
 */
import { rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { WalFile } from '../../integrity/worker/wal-file.ts';
import type { Connection } from '../../sqlite/connection.ts';
import { isCorrupt, isFull, isNodeFailure } from '../../sqlite/node-failures.ts';
import { DiskSpace } from '../disk-space.ts';
import { vacuumBytesOf } from '../vacuum.ts';

export class FaultRecovery {
  readonly disk: DiskSpace;
  readonly #connection: Connection;
  readonly #wal: WalFile;
  readonly #path: string;

  /** @param path of the database file. */
  constructor(connection: Connection, wal: WalFile, path: string) {
    this.disk = new DiskSpace(dirname(path), connection.ports);
    this.#connection = connection;
    this.#wal = wal;
    this.#path = path;
  }

  /** If the disk is full, also frees the space that the rolled-back work has taken. */
  hasFilledDisk(error: unknown): boolean {
    const hasFilled = this.disk.isCauseOf(error);
    if (hasFilled) this.#wal.cutOffUndone();
    return hasFilled;
  }

  /**
   * @param failure of the first attempt, which is rolled back.
   * @param hasStatements whether the work runs statements of users, unlike `VACUUM`.
   * @throws Error for a failure of this node
   */
  retry<T>(failure: unknown, work: () => T, hasStatements = true): T {
    this.#throwIfShort(failure);
    try {
      if (isCorrupt(failure)) throw failure;
      return this.#withTemporaryFilesBeside(work);
    } catch (error) {
      this.#throwIfShort(error);
      if (!hasStatements || (isFull(error) && !this.#mayBeOutOfRowids)) throw error;
    }
    return this.#connection.inMemory(work);
  }

  #throwIfShort(error: unknown): void {
    if (!isNodeFailure(error) || this.hasFilledDisk(error)) throw error;
    // SQLite does not tell why it cannot create a file. This throws `EMFILE`, or `ENOSPC` without a free inode. A restart removes files
    // with such a name.
    const probe = `${this.#path}.image-probe`;
    writeFileSync(probe, '');
    rmSync(probe);
  }

  /** Temporary files are gone after a failure, so the free space does not show that they have filled the disk. */
  get #mayBeOutOfRowids(): boolean {
    if (this.disk.freeBytes >= vacuumBytesOf(statSync(this.#path).size)) return true;
    const hasSequences =
      this.#connection.all("SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'").length > 0;
    return (
      hasSequences &&
      this.#connection.all('SELECT 1 FROM sqlite_sequence WHERE seq >= 1 << 62 LIMIT 1').length > 0
    );
  }

  /** SQLite has this setting only for the whole process, so it is changed only meanwhile. */
  #withTemporaryFilesBeside<T>(work: () => T): T {
    const { database } = this.#connection;
    database.exec(`PRAGMA temp_store_directory = '${dirname(this.#path).replaceAll("'", "''")}'`);
    try {
      return work();
    } finally {
      database.exec("PRAGMA temp_store_directory = ''");
    }
  }
}
