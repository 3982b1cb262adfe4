/** Reports when a replica's data or Raft log is found corrupt, and when Raft has repaired it. */
import type { ClusterError } from '@cluster/core';
import type { ManagerMetrics } from '../../base/metrics.ts';
import { managerError } from '../../base/errors.ts';
import type { LogPort, LogStatus } from '../../replication/ports.ts';
import type { IntegrityChange } from '../../base/types.ts';

type Part = IntegrityChange['part'];

interface CorruptPart {
  readonly part: Part;
  readonly error: ClusterError;
}

const corruptPart = (database: string, part: Part, reason: string, advice?: string): CorruptPart => ({
  part,
  error: managerError(
    'MANAGER_REPLICA_CORRUPT',
    `The ${part === 'log' ? 'Raft log' : 'data'} of this node's replica of ${database} is corrupt: ${reason.replace(/\.$/, '')}.`,
    advice === undefined ? {} : { advice },
  ),
});

const incompleteLog = (database: string, voters: LogStatus['incompleteVoters']): CorruptPart =>
  voters === undefined
    ? corruptPart(database, 'log', 'it may have lost acknowledged entries')
    : corruptPart(
        database,
        'log',
        `a majority of the voters (${voters.join(', ')}) may have lost acknowledged entries, so no leader is elected`,
        'Stop these voters, and restore their data directories from complete copies. To accept the loss instead, run `cluster wal <dataDir> --truncate` on each. See "The Raft log" in docs/guides/disk-faults.md.',
      );

/** What is corrupt in a replica now. */
export const corruptParts = (
  database: string,
  { repair, isLogIncomplete, incompleteVoters }: LogStatus,
): readonly CorruptPart[] => [
  ...(repair ? [corruptPart(database, 'data', repair.reason)] : []),
  ...(isLogIncomplete ? [incompleteLog(database, incompleteVoters)] : []),
];

/** Publishes each change once. Corruption that Raft found at startup, before anyone listened, is read from the status. */
export function watchIntegrity(
  database: string,
  log: LogPort,
  metrics: ManagerMetrics,
  publish: (change: IntegrityChange) => void,
): void {
  const corrupt = new Set<Part>();
  const found = ({ part, error }: CorruptPart): void => {
    if (corrupt.has(part)) return;
    corrupt.add(part);
    metrics.add('replica_corruptions');
    publish({ type: 'ReplicaCorrupt', database, part, error });
  };
  const repaired = (part: Part): void => {
    if (!corrupt.delete(part)) return;
    metrics.add('replica_repairs');
    publish({ type: 'ReplicaRepaired', database, part });
  };
  const readStatus = (): void => {
    corrupt.clear();
    for (const part of corruptParts(database, log.status())) found(part);
  };
  log.onEvent((change) => {
    if (change.type === 'StateCorrupt') found(corruptPart(database, 'data', change.reason));
    else if (change.type === 'StateRepaired') repaired('data');
    else if (change.type === 'LogRepaired') repaired('log');
    else if (change.type === 'Replaced') readStatus();
  });
  readStatus();
}
