/** @packageDocumentation Raft on Node: a durable log in a data directory, and the system clock. */
import {
  type AnyLogger,
  type Disk,
  type Metrics,
  recordedPorts,
  type Recording,
  runTask,
  splitTelemetry,
  startWithSignal,
  type Task,
  type TelemetryOptions,
  toPromise,
  type TraceOptions,
  type Tracer,
} from '@cluster/core';
import {
  checkUnlocked,
  fileDisk,
  lockFolder,
  markShared,
  systemClock,
  systemRandom,
  systemWallClock,
  withRecording,
} from '@cluster/core/node';
import { calls } from './arguments.ts';
import type { RaftConfigInput, WalConfigInput } from './generated/options.ts';
import { dataNotTaken } from './errors.ts';
import type {
  RaftChannel,
  RaftPorts,
  SimpleStateMachine,
  StateMachine,
  WithSimpleStateMachine,
} from './ports.ts';
import { EngineStateMachine } from './node/engine/engine-state-machine.ts';
import { Raft } from './raft.ts';
import { cutWal, inspectWal, type WalReport } from './wal/repair.ts';
import type { DiskWatch } from './disk-retry.ts';
import { SnapshotFiles } from './snapshots/snapshot-files.ts';
import { WriteAheadLog } from './wal/write-ahead-log.ts';

export { EngineStateMachine };
export { importEngine, type ImportEngineOptions } from './node/engine/import-engine.ts';
export type {
  EngineBatch,
  EngineIterable,
  EngineOptions,
  MetadataChange,
  SnapshotRecord,
  StorageEngine,
} from './node/engine/storage-engine.ts';
export type { NewLogOwner } from './node/new-data-directory.ts';
export {
  type RecoveredPlace,
  type RecoverOptions,
  recoverLogs,
  type SurvivingStateMachine,
} from './node/recover.ts';
export {
  type LogContents,
  type LogPlace,
  readSurvivingLog,
  survivingGroups,
  type SurvivingLog,
} from './node/surviving-logs.ts';
export { channelOver } from './transport-channel.ts';
export type { WalReport, WalSegmentReport } from './wal/repair.ts';
export {
  type BackupInput,
  type BackupLog,
  type BackupReadOptions,
  snapshotInBackup,
  verifyBackup,
} from './node/backup-reader.ts';
export { restoreBackup, type RestoredLog } from './node/restore.ts';

/** The settings of a replica on Node. */
export interface ReplicaOptions extends RaftConfigInput, TraceOptions {
  /** Aborts the start. If it fires later, it stops the replica. */
  readonly signal?: AbortSignal | undefined;
}

/** The settings of a replica, and its data directory. */
export interface StartRaftConfig extends ReplicaOptions {
  /** The directory of the Raft log and snapshots. It is locked until the replica stops or the process exits. */
  readonly dataDir: string;
  readonly wal?: WalConfigInput;
}

/** The ports of a replica on Node. */
export interface StartRaftPorts {
  readonly channel: RaftChannel;
  readonly stateMachine: StateMachine;
  readonly logger?: AnyLogger | undefined;
  readonly metrics?: Metrics | undefined;
  readonly tracer?: Tracer | undefined;
}

/** Everything that {@link startRaft} needs, in one object. */
export interface StartRaftOptions extends StartRaftConfig, TelemetryOptions {
  readonly stateMachine: SimpleStateMachine;
  /** Connects the replicas, e.g. `channelOver(transport)`. Optional if this node is the only voter. */
  readonly channel?: RaftChannel | undefined;
}

type OptionalChannel<Ports> = Omit<Ports, 'channel'> & Pick<StartRaftOptions, 'channel'>;
type AnyPorts = StartRaftPorts | WithSimpleStateMachine<StartRaftPorts>;

/** Reports which parts of the write-ahead log in a data directory are intact or corrupt. The replica must be stopped. It writes nothing. */
export const inspectLog = (dataDir: string, directory = 'wal'): Promise<WalReport> =>
  alone(dataDir, checkUnlocked, (disk) => inspectWal(disk, directory));

/**
 * Truncates a write-ahead log at the first corrupt frame, and saves the rest in separate files. This can lose votes and
 * acknowledged entries, so the node must not rejoin its group as a voter. Run {@link inspectLog} first.
 */
export const cutLog = (dataDir: string, directory = 'wal'): Promise<WalReport> =>
  alone(dataDir, lockFolder, (disk) => cutWal(disk, directory));

async function alone<T>(
  dataDir: string,
  guard: typeof lockFolder | typeof checkUnlocked,
  work: (disk: Disk) => Task<T>,
): Promise<T> {
  calls.check('inspectLog', { dataDir });
  const disk = fileDisk(dataDir);
  // Taking the lock would create the directory.
  await toPromise((done) => disk.list('', done));
  const lock = await guard(dataDir, { name: 'raft', owner: 'cutLog()' }).catch((error: unknown) => {
    throw dataNotTaken(error);
  });
  try {
    return await toPromise<T>((done) => runTask(work(disk), done));
  } finally {
    await lock?.release();
  }
}

/**
 * Starts a replica with a durable Raft log and snapshots in `dataDir`. It resolves before a leader is elected and before
 * the log is replayed, so await `read()` before you read the state machine. Each port may be in either argument.
 *
 * @throws ClusterError `RAFT_ARGUMENT_INVALID`, `RAFT_DATA_LOCKED`, `RAFT_ABORTED`, or as `Raft.start` does.
 */
export function startRaft(
  options: StartRaftOptions,
  ports?: Partial<Omit<StartRaftPorts, 'stateMachine'>>,
): Promise<Raft>;
export function startRaft(
  options: Omit<StartRaftOptions, 'stateMachine'> & { readonly stateMachine: EngineStateMachine },
  ports?: Partial<Omit<StartRaftPorts, 'stateMachine'>>,
): Promise<Raft>;
export function startRaft(
  options: StartRaftConfig & TelemetryOptions,
  ports: OptionalChannel<WithSimpleStateMachine<StartRaftPorts>>,
): Promise<Raft>;
export function startRaft(
  options: StartRaftConfig & TelemetryOptions,
  ports: OptionalChannel<StartRaftPorts>,
): Promise<Raft>;
export async function startRaft(
  options: Omit<StartRaftOptions, 'stateMachine'> & {
    readonly stateMachine?: SimpleStateMachine | EngineStateMachine;
  },
  given: Partial<OptionalChannel<AnyPorts>> = {},
): Promise<Raft> {
  calls.check('startRaft', { dataDir: options?.dataDir });
  const [{ dataDir, wal, channel, stateMachine, ...config }, others] = splitTelemetry(options, { ...given });
  // The port has no `snapshot`, and its `apply` takes a callback.
  if (others.stateMachine === undefined && stateMachine?.apply?.length !== 2)
    calls.check('startRaft', { 'options.stateMachine': stateMachine });
  const ports = {
    ...others,
    channel: others.channel ?? channel ?? (config.voters?.length === 1 ? noChannel : undefined),
    stateMachine: others.stateMachine ?? stateMachine,
  } as AnyPorts;
  calls.check('startRaft', { channel: ports.channel, stateMachine: ports.stateMachine });
  return startReplica(config, ports, () =>
    openLogFolder({ dataDir, nodeId: config.nodeId, wal, metrics: ports.metrics }),
  );
}

/** For a single voter. If members are added later, the replica logs why it cannot reach them. */
const noChannel: RaftChannel = {
  send: () => {
    throw new Error('startRaft() was called without a channel');
  },
  onMessage: () => undefined,
};

/** @param open returns the storage, and the function that releases it when this replica stops. */
function startReplica(
  options: ReplicaOptions,
  ports: AnyPorts,
  open: () => Promise<LogFolder>,
): Promise<Raft> {
  const { signal, trace, inspect, ...config } = options;
  const { logger, tracer } = ports;
  const source = { nodeId: config.nodeId, code: 'RAFT_CONFIG_INVALID', logger, tracer };
  const start = async (recording: Recording): Promise<Raft> => {
    const storage = await open();
    const all = { ...ports, ...storage.ports, seed: systemRandom.u32(), ...recordedPorts(recording) };
    const { stateMachine } = ports;
    const close = async (): Promise<void> => {
      try {
        if (stateMachine instanceof EngineStateMachine) await stateMachine.close();
      } finally {
        await storage.close();
      }
    };
    try {
      return await Raft.start(config, all as RaftPorts, close);
    } catch (error) {
      await close();
      throw error;
    }
  };
  const codes = { abortedCode: 'RAFT_ABORTED', invalidCode: 'RAFT_ARGUMENT_INVALID' };
  return startWithSignal({ signal, ...codes, logger }, () =>
    withRecording({ trace, inspect }, source, start),
  );
}

/** The data directory to open, and its node. */
export interface GroupStoreOptions {
  /** The directory is locked while the store is open. */
  readonly dataDir: string;
  readonly nodeId: string;
  readonly wal?: WalConfigInput | undefined;
  /** Metrics of the write-ahead log. Each group has its own metrics too. */
  readonly metrics?: Metrics | undefined;
  /** With it, the log waits for disk space and file descriptors, and does not fail. */
  readonly onDiskProblem?: DiskWatch['onProblem'] | undefined;
}

/** The durable log and the snapshots of all groups of one process. */
export interface GroupStore extends AsyncDisposable {
  /**
   * Starts a replica of the group `groupId`. Each group can be started once. Stopping the replica leaves the store open
   * for the others.
   */
  start(config: ReplicaOptions, ports: WithSimpleStateMachine<StartRaftPorts>): Promise<Raft>;
  start(config: ReplicaOptions, ports: StartRaftPorts): Promise<Raft>;
  /** Stops all replicas that were started on this store, and releases the data directory. */
  stop(): Promise<void>;
  /** @deprecated Use `stop`, which does the same. */
  close(): Promise<void>;
}

/**
 * Opens a data directory for several Raft groups. Their writes in one event loop turn share a flush. Their messages
 * share a connection if their channels come from {@link groupChannels}.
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
    start: async (config: ReplicaOptions, ports: AnyPorts) => {
      calls.check('start', { channel: ports?.channel, stateMachine: ports?.stateMachine });
      const raft = await startReplica({ ...config }, ports, async () => ({
        ...opened,
        close: async () => undefined,
      }));
      started.add(raft);
      return raft;
    },
    stop: close,
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** An open data directory, with the Node ports for the replicas of one or several groups. */
export interface LogFolder {
  readonly ports: Required<
    Pick<
      RaftPorts,
      'afterPoll' | 'afterTurn' | 'clock' | 'markShared' | 'snapshots' | 'storage' | 'wallClock'
    >
  >;
  /** Closes the files, and releases the data directory. The replicas must have stopped. */
  readonly close: () => Promise<void>;
}

/**
 * Opens a data directory for replicas that are started with `Raft.start`. `startRaft` and {@link openGroupStore} do
 * both.
 *
 * @throws ClusterError `RAFT_DATA_LOCKED`
 */
export async function openLogFolder({
  dataDir,
  nodeId,
  wal,
  metrics,
  onDiskProblem,
}: GroupStoreOptions): Promise<LogFolder> {
  const lock = await lockFolder(dataDir, { name: 'raft', owner: `replica ${nodeId}` }).catch(
    (error: unknown) => {
      throw dataNotTaken(error);
    },
  );
  const disk = fileDisk(dataDir);
  const watch = onDiskProblem && { clock: systemClock, onProblem: onDiskProblem };
  // The messages of a turn are sent before its entries are written, because the followers have to write the entries
  // too.
  const storage = new WriteAheadLog({ ...wal, disk, metrics, watch, afterTurn: queueMicrotask });
  const snapshots = new SnapshotFiles({ disk, watch });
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
