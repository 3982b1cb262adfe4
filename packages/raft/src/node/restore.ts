/** Restores a backup to the data directory of a node in a new cluster. */
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import { type ClusterError, toPromise } from '@cluster/core';
import { calls } from '../arguments.ts';
import { backupDamaged } from '../backup/errors.ts';
import {
  type BackupHead,
  decodeBackupHead,
  decodeEntries,
  headLength,
  pieceBytesMax,
  preambleBytes,
} from '../backup/format.ts';
import { ByteReader } from '../bytes.ts';
import { crc32c } from '../crc32c.ts';
import type { ByteSource, StoredSnapshot } from '../ports.ts';
import { NewLog, type NewLogOwner, writeNewFolder } from './new-data-directory.ts';

/** A log that was restored from a backup. */
export interface RestoredLog {
  readonly groupId: number;
  /** The new log holds everything that was applied up to this index at the node where the backup was taken. */
  readonly index: number;
  readonly takenAt: string;
}

/**
 * Writes the data directory of a voter of a new cluster from a backup. Run it for each voter, with the same file and
 * the same `voters`; or for a single voter, and add the other nodes later. The state machine must start empty.
 *
 * @throws ClusterError `RAFT_BACKUP_DAMAGED`, `RAFT_FOLDER_NOT_EMPTY`, `RAFT_STORAGE_FAILED`. No partial directory is
 * left.
 */
export async function restoreBackup(file: string, owner: NewLogOwner): Promise<readonly RestoredLog[]> {
  const { dataDir, nodeId, voters } = owner ?? {};
  calls.check('restoreBackup', { file, dataDir, nodeId, voters });
  const handle = await open(file, 'r').catch((error: unknown) => {
    throw backupDamaged(file, (error as Error).message);
  });
  try {
    return await writeNewFolder(owner.dataDir, async (folder) => {
      const source = new BackupFile(file, handle);
      const restored: RestoredLog[] = [];
      while (!(await source.isAtEnd())) restored.push(await restoreOne(source, folder, owner));
      if (restored.length === 0) throw backupDamaged(file, 'it is empty');
      return restored;
    });
  } finally {
    await handle.close();
  }
}

async function restoreOne(source: BackupFile, folder: string, owner: NewLogOwner): Promise<RestoredLog> {
  const head = await source.head();
  const { groupId, index, nodeId: takenAt, term } = head;
  const log = new NewLog(join(folder, head.folder), groupId, term, owner);
  try {
    await log.open();
    await (head.snapshot === null ? copyEntries(source, head, log) : copySnapshot(source, head, log));
  } finally {
    await log.close();
  }
  return { groupId, index, takenAt };
}

async function copyEntries(source: BackupFile, { index }: BackupHead, log: NewLog): Promise<void> {
  let last = 0;
  for await (const piece of source.pieces()) {
    const entries = decodeEntries(piece, last);
    if (entries === null) throw source.damaged(`the data after entry ${last} is invalid`);
    await log.append(entries);
    last += entries.length;
  }
  if (last !== index) throw source.damaged(`it ends with entry ${last} instead of ${index}`);
}

/** Restores the snapshot's file from the pieces. It is checked like a snapshot from a leader. */
async function copySnapshot(
  source: BackupFile,
  { groupId, snapshot: id }: BackupHead,
  log: NewLog,
): Promise<void> {
  if (id === null) return;
  let offset = 0;
  for await (const piece of source.pieces()) {
    await toPromise<void>((done) => log.snapshots.receive(groupId, id, offset, piece, done));
    offset += piece.length;
  }
  if (offset !== id.bytes) throw source.damaged(`its snapshot has ${offset} bytes instead of ${id.bytes}`);
  const stored = await toPromise<StoredSnapshot>((done) => log.snapshots.accept(groupId, id, done));
  const image = await toPromise<ByteSource>((done) => log.snapshots.open(groupId, id, done));
  await log.beginWith(stored, image);
}

/** Reads a backup from start to end, and checks the checksum of each log in it. */
class BackupFile {
  readonly #path: string;
  readonly #file: FileHandle;
  #at = 0;
  #crc = 0;

  constructor(path: string, file: FileHandle) {
    this.#path = path;
    this.#file = file;
  }

  damaged(problem: string): ClusterError {
    return backupDamaged(this.#path, problem);
  }

  async isAtEnd(): Promise<boolean> {
    return this.#at >= (await this.#file.stat()).size;
  }

  async head(): Promise<BackupHead> {
    this.#crc = 0;
    const length = headLength(await this.#take(preambleBytes));
    if (length === null) throw this.damaged(`no supported backup header was found before offset ${this.#at}`);
    const head = decodeBackupHead(await this.#take(length));
    if (head === null) throw this.damaged('its header is invalid');
    return head;
  }

  async *pieces(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const length = new ByteReader(await this.#take(4)).u32();
      if (length > pieceBytesMax) throw this.damaged(`the length before offset ${this.#at} is invalid`);
      if (length === 0) break;
      yield await this.#take(length);
    }
    const crc = this.#crc;
    if (new ByteReader(await this.#take(4)).u32() !== crc) throw this.damaged('its checksum is wrong');
  }

  async #take(length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    let filled = 0;
    while (filled < length) {
      const { bytesRead } = await this.#file.read(bytes, filled, length - filled, this.#at + filled);
      if (bytesRead === 0) throw this.damaged('it is truncated');
      filled += bytesRead;
    }
    this.#at += length;
    this.#crc = crc32c(bytes, this.#crc);
    return bytes;
  }
}
