/** Recovery from quorum loss: bootstraps a new group from the most up-to-date surviving data directory. */
import { join } from 'node:path';
import { toPromise } from '@cluster/core';
import { fileDisk, lockFolder } from '@cluster/core/node';
import { calls } from '../arguments.ts';
import { nothingToRecover } from '../backup/errors.ts';
import type { Entry } from '../core/types.ts';
import { dataNotTaken } from '../errors.ts';
import { entriesBehind } from '../memory-storage.ts';
import type { ByteSource, RecoveredLog, StoredSnapshot } from '../ports.ts';
import { SnapshotFiles } from '../snapshots/snapshot-files.ts';
import { WriteAheadLog } from '../wal/write-ahead-log.ts';
import { NewLog, type NewLogOwner, writeNewFolder } from './new-data-directory.ts';

/** The log in one surviving data directory. */
export interface SurvivingLog {
  readonly dataDir: string;
  /** The node that owns the directory; null if an older release wrote it. */
  readonly nodeId: string | null;
  readonly lastIndex: number;
  readonly lastTerm: number;
}

/** Identifies one Raft group in a node's data directory. */
export interface LogPlace {
  readonly groupId: number;
  /** The group's subdirectory; `.` for the data directory itself. */
  readonly folder: string;
}

/** The logs that were found, and the one that was used. */
export interface RecoveredPlace extends LogPlace {
  /** The source of the new log. */
  readonly best: SurvivingLog;
  readonly found: readonly SurvivingLog[];
}

/** The new data directory, its node, and the groups to recover. */
export interface RecoverOptions extends NewLogOwner {
  /** Default: group 0 in the data directory itself. */
  readonly logs?: readonly LogPlace[];
}

interface OpenLog {
  readonly survivor: SurvivingLog;
  readonly term: number;
  /** The entries after the snapshot, or the whole log if there is none. */
  readonly entries: readonly Entry[];
  readonly stored: StoredSnapshot | null;
  readonly snapshots: SnapshotFiles;
  readonly close: () => Promise<void>;
}

/**
 * Bootstraps a new group from the most up-to-date log in these data directories. Their nodes must be stopped. Writes
 * that only the lost nodes had are lost, even if they were acknowledged.
 *
 * @returns what was found, for each group.
 * @throws ClusterError `RAFT_NOTHING_TO_RECOVER`, `RAFT_FOLDER_NOT_EMPTY`, `RAFT_DATA_LOCKED`, `RAFT_LOG_DAMAGED`
 */
export async function recoverLogs(
  dataDirs: readonly string[],
  options: RecoverOptions,
): Promise<readonly RecoveredPlace[]> {
  const { dataDir, nodeId, voters } = options ?? {};
  calls.check('recoverLogs', { dataDirs, dataDir, nodeId, voters });
  const { logs = [{ groupId: 0, folder: '.' }], ...owner } = options;
  return writeNewFolder(owner.dataDir, async (target) => {
    const recovered: RecoveredPlace[] = [];
    for (const place of logs) recovered.push(await recoverOne(dataDirs, place, target, owner));
    return recovered;
  });
}

async function recoverOne(
  dataDirs: readonly string[],
  { groupId, folder }: LogPlace,
  target: string,
  owner: NewLogOwner,
): Promise<RecoveredPlace> {
  const open: OpenLog[] = [];
  try {
    for (const dataDir of dataDirs) open.push(await openLog(dataDir, folder, groupId));
    const [best] = open.filter(({ survivor }) => survivor.lastIndex > 0).toSorted(mostCompleteFirst);
    if (best === undefined) throw nothingToRecover(dataDirs, groupId);
    await copy(best, join(target, folder), groupId, owner);
    return { groupId, folder, best: best.survivor, found: open.map(({ survivor }) => survivor) };
  } finally {
    for (const { close } of open) await close();
  }
}

/** Compares logs as voters do (thesis 3.6.1): the first one could win an election among these nodes. */
const mostCompleteFirst = (a: OpenLog, b: OpenLog): number =>
  b.survivor.lastTerm - a.survivor.lastTerm || b.survivor.lastIndex - a.survivor.lastIndex;

async function openLog(dataDir: string, folder: string, groupId: number): Promise<OpenLog> {
  const path = join(dataDir, folder);
  const lock = await lockFolder(path, { name: 'raft', owner: 'recoverLogs()' }).catch((error: unknown) => {
    throw dataNotTaken(error);
  });
  const disk = fileDisk(path);
  const storage = new WriteAheadLog({ disk });
  const snapshots = new SnapshotFiles({ disk });
  const close = async (): Promise<void> => {
    try {
      await toPromise<void>((done) => storage.close(done));
    } finally {
      await lock.release();
    }
  };
  try {
    const log = await toPromise<RecoveredLog>((done) => storage.recover(groupId, done));
    const stored = await toPromise<StoredSnapshot | null>((done) => snapshots.recover(groupId, done));
    const base = stored !== null && stored.id.index > log.base.index ? stored.id : log.base;
    const entries = entriesBehind(base, log.base, log.entries);
    const last = entries.at(-1) ?? base;
    const survivor = {
      dataDir,
      nodeId: log.storage?.nodeId ?? null,
      lastIndex: last.index,
      lastTerm: last.term,
    };
    return { survivor, term: log.hardState.term, entries, stored, snapshots, close };
  } catch (error) {
    await close();
    throw error;
  }
}

async function copy(
  { term, entries, stored, snapshots }: OpenLog,
  folder: string,
  groupId: number,
  owner: NewLogOwner,
): Promise<void> {
  const log = new NewLog(folder, groupId, term, owner);
  try {
    await log.open();
    if (stored !== null) {
      const image = await toPromise<ByteSource>((done) => snapshots.open(groupId, stored.id, done));
      await log.beginWith(stored, image);
    }
    await log.append(entries);
  } finally {
    await log.close();
  }
}
