/** A consistent online backup of the replicas of a node. */
import { throwIfAborted } from '@cluster/core';
import type { LogComponent } from './ports.ts';
import { managerError } from '../errors.ts';

/** The subdirectory of the data directory that the Raft logs of all shards share. */
const shardsFolder = 'shards';

export interface BackupSource {
  readonly log: LogComponent;
  readonly shards?: ReadonlyMap<number, LogComponent> | undefined;
}

/**
 * The bytes of a backup file: the data's log, then that of each shard. Each log is as it was at one moment, but the moments differ: a
 * transaction that was being committed may be in one shard as decided and in another as in doubt.
 *
 * @throws ClusterError `MANAGER_BACKUP_FAILED`, `MANAGER_ABORTED`, or raft's.
 */
export async function* backupOf(
  { log, shards = new Map<number, LogComponent>() }: BackupSource,
  signal?: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const logs = [
    { log, folder: '.' },
    ...[...shards.values()].map((one) => ({ log: one, folder: shardsFolder })),
  ];
  for (const { log: one, folder } of logs) {
    if (one.backup === undefined)
      throw managerError('MANAGER_BACKUP_FAILED', 'This Raft log does not support backups.');
    for await (const piece of await one.backup({ folder, signal })) {
      throwIfAborted(signal);
      yield piece;
    }
  }
}
