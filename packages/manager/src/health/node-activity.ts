/** The long-running work of a node's replicas, for `status()`: snapshot transfers, and Raft log entries that take long to apply. */
import type { Logger } from '@cluster/core';
import { loadOf } from '../base/database-load.ts';
import type { NodeActivity } from '../messaging/health-schemas.ts';
import type { Replicas } from '../replication/replicas.ts';

const longEntryMs = 1000;

export function activitiesOf(replicas: Replicas, logger: Logger): readonly NodeActivity[] {
  return replicas.groups.flatMap(({ name: database, database: own, log }) => {
    const { applying } = loadOf(own, logger) ?? {};
    return [
      ...log.status().followers.flatMap(({ nodeId: to, snapshot }): NodeActivity[] => {
        if (!snapshot) return [];
        const { phase, bytes, totalBytes } = snapshot;
        return [{ type: 'snapshot', database, to, phase, bytes, totalBytes }];
      }),
      ...(applying && applying.elapsedMs > longEntryMs
        ? [{ type: 'applying', database, index: applying.index, elapsedMs: applying.elapsedMs } as const]
        : []),
    ];
  });
}
