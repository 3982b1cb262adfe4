/** A consistent online backup of the replicas of a node. */
import { ClusterError, throwIfAborted } from '@cluster/core';
import type { LogComponent } from './ports.ts';
import { managerError } from '../errors.ts';

/** The subdirectory of the data directory that the Raft logs of all shards share. */
const shardsFolder = 'shards';

export interface BackupSource {
  /** Null on a gateway. */
  readonly log: LogComponent | null;
  readonly shards?: ReadonlyMap<number, LogComponent> | undefined;
  /** The current wall-clock time. */
  readonly timeMs: number;
  /** Of the read barrier. */
  readonly timeoutMs: number;
}

/** Options of a backup. */
export interface BackupOptions {
  readonly signal?: AbortSignal | undefined;
  /** Skips the read barrier: the backup needs no quorum, and may lack acknowledged writes. */
  readonly stale?: boolean | undefined;
}

/**
 * The bytes of a backup file: the data's log, then that of each shard. Each log is as it was at one moment, but the moments differ: a
 * transaction that was being committed may be in one shard as decided and in another as in doubt.
 *
 * @throws ClusterError `MANAGER_BACKUP_FAILED`, `MANAGER_ABORTED`, or raft's.
 */
export async function* backupOf(
  { log, shards = new Map<number, LogComponent>(), timeMs, timeoutMs }: BackupSource,
  { signal, stale = false }: BackupOptions,
): AsyncGenerator<Uint8Array> {
  if (log === null)
    throw managerError('MANAGER_BACKUP_FAILED', 'This node is a gateway, and has no replica.', {
      advice: 'Take the backup on a voter or a learner.',
    });
  const logs = [
    { log, folder: '.' },
    ...[...shards.values()].map((one) => ({ log: one, folder: shardsFolder })),
  ];
  if (!stale) await Promise.all(logs.map((one) => catchUp(one.log, timeoutMs, signal)));
  for (const { log: one, folder } of logs) {
    if (one.backup === undefined)
      throw managerError('MANAGER_BACKUP_FAILED', 'This Raft log does not support backups.');
    for await (const piece of await one.backup({ folder, signal, timeMs, logs: logs.length })) {
      throwIfAborted(signal);
      yield piece;
    }
  }
}

/** Resolves when this replica has applied every acknowledged write. */
async function catchUp(log: LogComponent, timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
  try {
    await log.barrier({ timeoutMs, signal });
  } catch (cause) {
    throwIfAborted(signal);
    if (!ClusterError.is(cause)) throw cause;
    const { leaderId, appliedIndex } = log.status();
    const leader = leaderId === null ? 'it knows no leader' : `its leader is ${leaderId}`;
    throw managerError(
      'MANAGER_BACKUP_FAILED',
      `This node cannot confirm that its replica is current (${leader}, applied index ${appliedIndex}): ${cause.message}`,
      {
        cause,
        advice:
          'Take the backup on a node that is ready. To accept outdated data, pass --stale or `stale: true`. An existing backup is unchanged.',
      },
    );
  }
}
