/** Recovery from quorum loss: bootstraps a new group from the most up-to-date surviving data directory. */
import { join } from 'node:path';
import { toPromise } from '@cluster/core';
import { fileDisk, lockFolder } from '@cluster/core/node';
import { calls } from '../arguments.ts';
import { nothingToRecover, stateNotRecovered } from '../backup/errors.ts';
import type { Entry, LogBase } from '../core/types.ts';
import { dataNotTaken } from '../errors.ts';
import { entriesBehind } from '../memory-storage.ts';
import type { ByteSource, CompactionMeta, RecoveredLog, StateMachine, StoredSnapshot } from '../ports.ts';
import type { AppliedState } from '../snapshots/executor.ts';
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
  /**
   * Opens the state machine that belongs to one of the data directories. It is required for a state machine with
   * `flush`, whose log is compacted without a snapshot. The new directory gets a snapshot of it.
   *
   * @param scratch an unused path on the new directory's disk, for a working copy. Remove it in `close`.
   */
  readonly openStateMachine?: (
    dataDir: string,
    place: LogPlace,
    scratch: string,
  ) => Promise<SurvivingStateMachine>;
}

/** The state machine of a stopped node. */
export interface SurvivingStateMachine {
  readonly stateMachine: StateMachine;
  close(): Promise<void>;
}

interface OpenLog {
  readonly survivor: SurvivingLog;
  readonly term: number;
  readonly base: LogBase;
  /** The entries after `base`. */
  readonly entries: readonly Entry[];
  /** The snapshot that ends at `base`. */
  readonly stored: StoredSnapshot | null;
  readonly meta: CompactionMeta | null;
  readonly snapshots: SnapshotFiles;
  readonly close: () => Promise<void>;
}

/**
 * Bootstraps a new group from the most up-to-date log in these data directories. Their nodes must be stopped. Writes
 * that only the lost nodes had are lost, even if they were acknowledged.
 *
 * @returns what was found, for each group.
 * @throws ClusterError `RAFT_NOTHING_TO_RECOVER`, `RAFT_FOLDER_NOT_EMPTY`, `RAFT_DATA_LOCKED`, `RAFT_LOG_DAMAGED`,
 * `RAFT_SNAPSHOT_MISSING`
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
  owner: RecoverOptions,
): Promise<RecoveredPlace> {
  const open: OpenLog[] = [];
  try {
    for (const dataDir of dataDirs) open.push(await openLog(dataDir, folder, groupId));
    const [best] = open.filter(({ survivor }) => survivor.lastIndex > 0).toSorted(mostCompleteFirst);
    if (best === undefined) throw nothingToRecover(dataDirs, groupId);
    await copy(best, { groupId, folder }, target, owner);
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
    const latest = await toPromise<StoredSnapshot | null>((done) => snapshots.recover(groupId, done));
    const meta = await toPromise<CompactionMeta | null>((done) => snapshots.recoverMeta(groupId, done));
    const stored = latest !== null && latest.id.index >= log.base.index ? latest : null;
    const base = stored?.id ?? log.base;
    const entries = entriesBehind(base, log.base, log.entries);
    const last = entries.at(-1) ?? base;
    const survivor = {
      dataDir,
      nodeId: log.storage?.nodeId ?? null,
      lastIndex: last.index,
      lastTerm: last.term,
    };
    return { survivor, term: log.hardState.term, base, entries, stored, meta, snapshots, close };
  } catch (error) {
    await close();
    throw error;
  }
}

async function copy(source: OpenLog, place: LogPlace, target: string, owner: RecoverOptions): Promise<void> {
  const { term, base, entries, stored, snapshots } = source;
  const { groupId, folder } = place;
  const log = new NewLog(join(target, folder), groupId, term, owner);
  try {
    await log.open();
    let index = base.index;
    if (stored !== null) {
      const image = await toPromise<ByteSource>((done) => snapshots.open(groupId, stored.id, done));
      await log.beginWith(stored, image);
    } else if (base.index > 0) index = await copyStateMachine(source, place, log, target, owner);
    await log.append(entries.slice(index - base.index));
    await log.finish('recovered');
  } finally {
    await log.close();
  }
}

/** Begins the new log with a snapshot of the surviving state machine. @returns the index of that snapshot. */
async function copyStateMachine(
  { survivor, base, entries, meta }: OpenLog,
  place: LogPlace,
  log: NewLog,
  target: string,
  { openStateMachine }: RecoverOptions,
): Promise<number> {
  const refusal = (problem: string): Error => stateNotRecovered(survivor.dataDir, place.groupId, problem);
  if (meta === null) throw refusal('its snapshot is missing');
  if (openStateMachine === undefined) throw refusal('the option `openStateMachine` is missing');
  const opened = await openStateMachine(survivor.dataDir, place, join(target, 'scratch'));
  try {
    const { stateMachine } = opened;
    const { images } = stateMachine;
    if (images === undefined) throw refusal('its state machine has no `images`');
    const corruption: string[] = [];
    stateMachine.onCorruption?.((reason) => void corruption.push(reason));
    const { appliedIndex, sessions } = await toPromise<AppliedState>((done) => stateMachine.restore(done));
    if (corruption.length > 0) throw refusal(`its state machine is corrupt: ${corruption[0]}`);
    const index = appliedIndex < meta.stateIndex ? appliedIndex : Math.max(appliedIndex, meta.index);
    const last = index === base.index ? base : entries[index - base.index - 1];
    if (last === undefined)
      throw refusal(
        `its state machine has applied index ${appliedIndex}, but its log covers ${base.index} to ${survivor.lastIndex}`,
      );
    const image = await toPromise<ByteSource>((done) => images.take(done));
    await log.beginWith({ meta: { ...meta, index, term: last.term, sessions } }, image);
    return index;
  } finally {
    await opened.close();
  }
}
