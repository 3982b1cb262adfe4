/** Locks a data directory, and opens its write-ahead log and its snapshots. */
import type { Metrics } from '@cluster/core';
import { fileDisk, systemClock, systemWallClock } from '@cluster/core/node';
import { lockFolder, markShared } from '@cluster/core/node/support';
import { StallMeter, toPromise } from '@cluster/core/support';
import type { DiskWatch } from '../disk-retry.ts';
import { dataNotTaken } from '../errors.ts';
import type { WalConfigInput } from '../generated/options.ts';
import { LogCache } from '../log-cache.ts';
import type { RaftPorts } from '../ports.ts';
import { SnapshotRateLimiter } from '../snapshots/rate-limiter.ts';
import { SnapshotFiles } from '../snapshots/snapshot-files.ts';
import { WriteAheadLog } from '../wal/write-ahead-log.ts';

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

/** An open data directory, with the Node ports for the replicas of one or several groups. */
export interface LogFolder {
  readonly ports: Required<
    Pick<
      RaftPorts,
      'afterPoll' | 'afterTurn' | 'clock' | 'markShared' | 'snapshots' | 'storage' | 'wallClock'
    >
  > &
    Pick<RaftPorts, 'snapshotLimiter'> & {
      readonly stalls?: RaftPorts['stalls'];
      readonly logCache?: RaftPorts['logCache'];
    };
  /** Closes the files, and releases the data directory. The replicas must have stopped. */
  readonly close: () => Promise<void>;
}

/**
 * Opens a data directory for replicas that are started with `Raft.start`. `startRaft` and {@link openGroupStore} do
 * both.
 *
 * @throws ClusterError `RAFT_DATA_LOCKED`
 */
export function openLogFolder(options: GroupStoreOptions): Promise<LogFolder> {
  return openDataDirectory(options);
}

export interface OpenDataDirectory extends LogFolder {
  readonly ports: LogFolder['ports'] & { readonly storage: WriteAheadLog; readonly snapshots: SnapshotFiles };
}

export async function openDataDirectory({
  dataDir,
  nodeId,
  wal,
  metrics,
  onDiskProblem,
}: GroupStoreOptions): Promise<OpenDataDirectory> {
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
    snapshotLimiter: new SnapshotRateLimiter(systemClock),
    stalls: stallTimers(),
    ...(wal?.cacheBytes !== undefined && { logCache: new LogCache(wal.cacheBytes) }),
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

/** How often stalls are polled for. A shorter interval would wake a quiescent process more often. */
const stallPollMs = 250;

/** One meter serves all groups of a directory. Its timer runs only while one of their timeouts does. */
function stallTimers(): NonNullable<RaftPorts['stalls']> {
  const meter = new StallMeter(systemClock, () => stallPollMs);
  return { clock: systemClock, setTimer: (delayMs, fire) => meter.setTimer(delayMs, fire) };
}

// The first callback runs before anything more is received, the second one after that.
const afterPoll = (run: () => void): void => void setImmediate(() => setImmediate(run));
