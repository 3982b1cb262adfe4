/** @packageDocumentation Raft on Node: a durable log in a folder, the system's clock. */
import {
  type Disk,
  type Logger,
  type Metrics,
  runTask,
  type Task,
  toPromise,
  type Tracer,
} from '@cluster/core';
import {
  fileDisk,
  lockFolder,
  markShared,
  systemClock,
  systemRandom,
  systemWallClock,
} from '@cluster/core/node';
import { calls } from './arguments.ts';
import type { RaftConfigInput, WalConfigInput } from './generated/options.ts';
import { dataNotTaken } from './errors.ts';
import type { RaftChannel, RaftPorts, StateMachine } from './ports.ts';
import { Raft } from './raft.ts';
import { cutWal, inspectWal, type WalReport } from './wal/repair.ts';
import { SnapshotFiles } from './snapshots/snapshot-files.ts';
import { WriteAheadLog } from './wal/write-ahead-log.ts';

export type { NewLogOwner } from './node/new-data-directory.ts';
export {
  type LogPlace,
  type RecoveredPlace,
  type RecoverOptions,
  recoverLogs,
  type SurvivingLog,
} from './node/recover.ts';
export type { WalReport, WalSegmentReport } from './wal/repair.ts';
export { restoreBackup, type RestoredLog } from './node/restore.ts';

/** The settings of a replica, and its folder. */
export interface StartRaftConfig extends RaftConfigInput {
  /** The folder of the log. It belongs to one process at a time. A lock enforces this, and ends with the process. */
  readonly dataDir: string;
  readonly wal?: WalConfigInput;
}

/** What a replica on Node needs from outside. */
export interface StartRaftPorts {
  readonly channel: RaftChannel;
  readonly stateMachine: StateMachine;
  readonly logger?: Logger | undefined;
  readonly metrics?: Metrics | undefined;
  readonly tracer?: Tracer | undefined;
}

/** Shows which parts of the log in a data folder are sound, and where it is damaged. The replica must not run. */
export const inspectLog = (dataDir: string, directory = 'wal'): Promise<WalReport> =>
  alone(dataDir, (disk) => inspectWal(disk, directory));

/**
 * Cuts off a damaged log where the damage begins, and keeps the removed part beside it. The node may have voted or
 * acknowledged entries that are lost now. It must not vote again under its name while others rely on them. See {@link
 * inspectLog} first.
 */
export const cutLog = (dataDir: string, directory = 'wal'): Promise<WalReport> =>
  alone(dataDir, (disk) => cutWal(disk, directory));

async function alone<T>(dataDir: string, work: (disk: Disk) => Task<T>): Promise<T> {
  calls.check('inspectLog', { dataDir });
  const disk = fileDisk(dataDir);
  // Taking the lock would create the folder.
  await toPromise((done) => disk.list('', done));
  const lock = await lockFolder(dataDir, { name: 'raft', owner: 'a look into its log' }).catch(
    (error: unknown) => {
      throw dataNotTaken(error);
    },
  );
  try {
    return await toPromise<T>((done) => runTask(work(disk), done));
  } finally {
    await lock.release();
  }
}

/** @throws ClusterError `RAFT_ARGUMENT_INVALID`, `RAFT_DATA_LOCKED`, or as `Raft.start` does. */
export async function startRaft(options: StartRaftConfig, ports: StartRaftPorts): Promise<Raft> {
  const { channel, stateMachine } = ports ?? {};
  calls.check('startRaft', { dataDir: options?.dataDir, channel, stateMachine });
  const { dataDir, wal, ...config } = options;
  const { nodeId } = config;
  const opened = await openLogFolder({ dataDir, nodeId, wal, metrics: ports.metrics });
  try {
    return await startIn(opened, config, ports, opened.close);
  } catch (error) {
    await opened.close();
    throw error;
  }
}

/** The folder to open, and its node. */
export interface GroupStoreOptions {
  /** The folder belongs to one process at a time, as that of `startRaft`. */
  readonly dataDir: string;
  readonly nodeId: string;
  readonly wal?: WalConfigInput | undefined;
  /** Metrics of the log. Each group has metrics of its own. */
  readonly metrics?: Metrics | undefined;
}

/** The durable log and the snapshots of all groups of one process. */
export interface GroupStore extends AsyncDisposable {
  /**
   * Starts a replica of the group `groupId`. Each group can be started once. Stopping the replica leaves the store open
   * for the others.
   */
  start(config: RaftConfigInput, ports: StartRaftPorts): Promise<Raft>;
  /** Stops all replicas that were started on this store, and releases the folder. */
  stop(): Promise<void>;
  /** @deprecated Use `stop`, which does the same. */
  close(): Promise<void>;
}

/**
 * Opens a folder for several groups. Everything that they write in one turn of the event loop needs one flush. Their
 * messages share a connection if their channels come from {@link groupChannels}.
 *
 * @throws ClusterError `RAFT_DATA_LOCKED`
 */
export async function openGroupStore(options: GroupStoreOptions): Promise<GroupStore> {
  calls.check('openGroupStore', { dataDir: options?.dataDir, nodeId: options?.nodeId });
  const opened = await openLogFolder(options);
  const started = new Set<Raft>();
  const close = async (): Promise<void> => {
    await Promise.all([...started].map((raft) => raft.stop()));
    started.clear();
    await opened.close();
  };
  return {
    start: async (config, ports) => {
      const raft = await startIn(opened, config, ports);
      started.add(raft);
      return raft;
    },
    stop: close,
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** An open folder: what the replicas of one or several groups need of this machine. */
export interface LogFolder {
  readonly ports: Required<
    Pick<
      RaftPorts,
      'afterPoll' | 'afterTurn' | 'clock' | 'markShared' | 'snapshots' | 'storage' | 'wallClock'
    >
  >;
  /** Closes the files, and releases the folder. The replicas must have stopped. */
  readonly close: () => Promise<void>;
}

/**
 * Opens a folder for replicas that are started with `Raft.start`. `startRaft` and {@link openGroupStore} do both.
 *
 * @throws ClusterError `RAFT_DATA_LOCKED`
 */
export async function openLogFolder({
  dataDir,
  nodeId,
  wal,
  metrics,
}: GroupStoreOptions): Promise<LogFolder> {
  const lock = await lockFolder(dataDir, { name: 'raft', owner: `replica ${nodeId}` }).catch(
    (error: unknown) => {
      throw dataNotTaken(error);
    },
  );
  const disk = fileDisk(dataDir);
  // The messages of a turn are sent before its entries are written, because the followers have to write the entries
  // too.
  const storage = new WriteAheadLog({ ...wal, disk, metrics, afterTurn: queueMicrotask });
  const snapshots = new SnapshotFiles({ disk });
  const system = {
    clock: systemClock,
    wallClock: systemWallClock,
    afterTurn: queueMicrotask,
    afterPoll,
    markShared,
  };
  const close = async (): Promise<void> => {
    try {
      await toPromise<void>((done) => snapshots.close(done));
      await toPromise<void>((done) => storage.close(done));
    } finally {
      await lock.release();
    }
  };
  return { ports: { ...system, storage, snapshots }, close };
}

// The first callback runs before anything more is received, the second one after that.
const afterPoll = (run: () => void): void => void setImmediate(() => setImmediate(run));

const startIn = (
  folder: LogFolder,
  config: RaftConfigInput,
  ports: StartRaftPorts,
  onStop?: () => Promise<void>,
): Promise<Raft> => Raft.start(config, { ...ports, ...folder.ports, seed: systemRandom.u32() }, onStop);
