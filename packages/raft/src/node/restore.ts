/** Restores a backup to the data directory of a node in a new cluster. */
import { join } from 'node:path';
import { toPromise } from '@cluster/core';
import { calls } from '../arguments.ts';
import { type BackupHead, decodeEntries } from '../backup/format.ts';
import type { ByteSource, StoredSnapshot } from '../ports.ts';
import { type BackupInput, BackupReader } from './backup-reader.ts';
import { NewLog, type NewLogOwner, writeNewFolder } from './new-data-directory.ts';

/** A log that was restored from a backup. */
export interface RestoredLog {
  readonly groupId: number;
  /** The new log holds everything that was applied up to this index at the node where the backup was taken. */
  readonly index: number;
  /** The ID of that node. */
  readonly takenAt: string;
}

/**
 * Writes the data directory of a voter of a new cluster from a backup. Run it for each voter, with the same file and
 * the same `voters`; or for a single voter, and add the other nodes later. The state machine must start empty.
 *
 * @throws ClusterError `RAFT_BACKUP_DAMAGED`, `RAFT_FOLDER_NOT_EMPTY`, `RAFT_STORAGE_FAILED`. No partial directory is
 * left.
 */
export async function restoreBackup(file: BackupInput, owner: NewLogOwner): Promise<readonly RestoredLog[]> {
  const { dataDir, nodeId, voters } = owner ?? {};
  calls.check('restoreBackup', { file, dataDir, nodeId, voters });
  return writeNewFolder(owner.dataDir, async (folder) => {
    const source = new BackupReader(file);
    const restored: RestoredLog[] = [];
    for await (const head of source.logs()) restored.push(await restoreOne(source, head, folder, owner));
    return restored;
  });
}

async function restoreOne(
  source: BackupReader,
  head: BackupHead,
  folder: string,
  owner: NewLogOwner,
): Promise<RestoredLog> {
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

async function copyEntries(source: BackupReader, { index }: BackupHead, log: NewLog): Promise<void> {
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
  source: BackupReader,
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
