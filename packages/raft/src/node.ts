/** @packageDocumentation Raft on Node: a durable log in a data directory, and the system clock. */
import type { Disk, TelemetryOptions } from '@cluster/core';
import { fileDisk } from '@cluster/core/node';
import { checkUnlocked, lockFolder } from '@cluster/core/node/support';
import { type Optional, runTask, splitTelemetry, type Task, toPromise } from '@cluster/core/support';
import { calls } from './arguments.ts';
import type { WalConfigInput } from './generated/options.ts';
import { dataNotTaken } from './errors.ts';
import type { RaftChannel, SimpleStateMachine, WithSimpleStateMachine } from './ports.ts';
import { EngineStateMachine } from './node/engine/engine-state-machine.ts';
import { openLogFolder } from './node/log-folder.ts';
import {
  type AnyPorts,
  type ReplicaOptions,
  type StartRaftPorts,
  startReplica,
} from './node/start-replica.ts';
import type { Raft } from './raft.ts';
import { acceptLoss } from './wal/accept-loss.ts';
import { inspectWal, type WalReport } from './wal/repair.ts';

export {
  type GroupStore,
  type ManagedGroupStore,
  openGroupStore,
  type StoredGroup,
} from './node/group-store.ts';
export type { GroupStoreOptions } from './node/log-folder.ts';
export type { NewLogOwner } from './node/new-data-directory.ts';
export type { ReplicaOptions, StartRaftPorts } from './node/start-replica.ts';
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
export {
  type RecoveredPlace,
  type RecoverOptions,
  recoverLogs,
  type SurvivingStateMachine,
} from './node/recover.ts';
export type { LogPlace } from './node/surviving-logs.ts';
export { channelOver } from './transport-channel.ts';
export type { WalReport } from './wal/repair.ts';
export {
  type BackupInput,
  type BackupLog,
  type BackupReadOptions,
  type BackupVerifyOptions,
  verifyBackup,
} from './node/backup-reader.ts';
export { restoreBackup, type RestoredLog, type RestoreOptions } from './node/restore.ts';

/** The settings of a replica, and its data directory. */
export interface StartRaftConfig extends ReplicaOptions {
  /** The directory of the Raft log and snapshots. It is locked until the replica stops or the process exits. */
  readonly dataDir: string;
  readonly wal?: WalConfigInput | undefined;
}

/** Everything that {@link startRaft} needs, in one object. */
export interface StartRaftOptions extends StartRaftConfig, TelemetryOptions {
  readonly stateMachine: SimpleStateMachine;
  /** Connects the replicas, e.g. `channelOver(transport)`. Optional if this node is the only voter. */
  readonly channel?: RaftChannel | undefined;
}

type OptionalChannel<Ports> = Omit<Ports, 'channel'> & Pick<StartRaftOptions, 'channel'>;

/** Reports which parts of the write-ahead log in a data directory are intact or corrupt. The replica must be stopped. It writes nothing. */
export const inspectLog = (dataDir: string, directory = 'wal'): Promise<WalReport> =>
  alone(dataDir, checkUnlocked, (disk) => inspectWal(disk, directory));

/**
 * Truncates a write-ahead log at the first corrupt frame, and saves the rest in separate files. It also accepts that loss, or the loss of
 * the log's end, so that a sole voter starts without those writes. Run {@link inspectLog} first.
 */
export const cutLog = (dataDir: string, directory = 'wal'): Promise<WalReport> =>
  alone(dataDir, lockFolder, (disk) => acceptLoss(disk, directory));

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
 * Starts a replica with a durable Raft log and snapshots in `dataDir`. A sole voter has replayed its log when this resolves.
 * Any other replica needs a leader for that, so await `read()` before you read its state machine. Each port may be in either argument.
 *
 * @throws ClusterError `RAFT_ARGUMENT_INVALID`, `RAFT_DATA_LOCKED`, `RAFT_ABORTED`, or as `Raft.start` does.
 */
export function startRaft(
  options: StartRaftOptions,
  ports?: Optional<Omit<StartRaftPorts, 'stateMachine'>>,
): Promise<Raft>;
export function startRaft(
  options: Omit<StartRaftOptions, 'stateMachine'> & { readonly stateMachine: EngineStateMachine },
  ports?: Optional<Omit<StartRaftPorts, 'stateMachine'>>,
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
  given: Optional<OptionalChannel<AnyPorts>> = {},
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
