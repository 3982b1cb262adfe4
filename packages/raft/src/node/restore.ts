/** Restores a backup to the data directory of a node in a new cluster. */
import { join } from 'node:path';
import { calls } from '../arguments.ts';
import { entriesIn, restoreContents } from '../backup/contents.ts';
import type { BackupHead } from '../backup/format.ts';
import { type BackupInput, BackupReader, type BackupReadOptions } from './backup-reader.ts';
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
 * Voters that were restored from different backups refuse each other. The new log continues at a far higher index, unless the
 * state machine takes no snapshots.
 *
 * @throws ClusterError `RAFT_BACKUP_DAMAGED`, `RAFT_FOLDER_NOT_EMPTY`, `RAFT_STORAGE_FAILED`. No partial directory is
 * left.
 */
export async function restoreBackup(
  file: BackupInput,
  owner: NewLogOwner,
  { onWarning }: BackupReadOptions = {},
): Promise<readonly RestoredLog[]> {
  const { dataDir, nodeId, voters } = owner ?? {};
  calls.check('restoreBackup', { file, dataDir, nodeId, voters });
  return writeNewFolder(owner.dataDir, async (folder) => {
    const source = new BackupReader(file, onWarning);
    const restored: RestoredLog[] = [];
    for await (const head of source.logs()) {
      if (head.isSeed === true) await restoreSeed(source, head, folder, owner);
      else restored.push(await restoreOne(source, head, folder, owner));
    }
    return restored;
  });
}

async function restoreSeed(
  source: BackupReader,
  head: BackupHead,
  dataDir: string,
  owner: NewLogOwner,
): Promise<void> {
  const commands: Uint8Array[] = [];
  for await (const entries of entriesIn(source, head))
    commands.push(...entries.map(({ command }) => command));
  await NewLog.seed(dataDir, { groupId: head.groupId, folder: head.folder, commands }, owner);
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
    await restoreContents(source, head, log);
    await log.finish('restored');
  } finally {
    await log.close();
  }
  return { groupId, index, takenAt };
}
