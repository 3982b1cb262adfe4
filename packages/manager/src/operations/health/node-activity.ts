/** The long-running work of a node's replicas, for `status()`: snapshot transfers, and Raft log entries that take long to apply. */
import type { Logger } from '@cluster/core';
import { applyBlockedMsAgoOf, loadOf } from '../../base/database-load.ts';
import type { NodeActivity } from '../../network/messaging/health-schemas.ts';
import type { Replicas } from '../../replication/replicas.ts';

const longEntryMs = 1000;

export function activitiesOf(replicas: Replicas, logger: Logger): readonly NodeActivity[] {
  return replicas.groups.flatMap(({ name: database, database: own, log }) => {
    const load = loadOf(own, logger);
    const applying = load?.applying;
    const elapsedMs = Math.min(applying?.elapsedMs ?? 0, applyBlockedMsAgoOf(load));
    return [
      ...log.status().followers.flatMap(({ nodeId: to, snapshot }): NodeActivity[] => {
        if (!snapshot) return [];
        const { phase, bytes, totalBytes } = snapshot;
        return [{ type: 'snapshot', database, to, phase, bytes, totalBytes }];
      }),
      ...(applying && elapsedMs > longEntryMs
        ? [{ type: 'applying', database, index: applying.index, elapsedMs } as const]
        : []),
    ];
  });
}
