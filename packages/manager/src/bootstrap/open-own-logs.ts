/** Opens the logs of a node for which nobody has named voters, in such a way that it can give them up for those of others. */
import type { Clock, Disk } from '@cluster/core';
import type { LogComponent } from '../replication/ports.ts';
import type { Logs, ReplicatedMachine } from '../replication/raft-groups.ts';
import { hasJoinedOthers, resetLogs } from './own-log-files.ts';
import { OwnLogs } from './own-logs.ts';

export interface OwnLogsInput {
  readonly nodeId: string;
  readonly clock: Clock;
  readonly disk: Disk;
  readonly logs: Logs;
  readonly machines: readonly ReplicatedMachine[];
}

export async function openOwnLogs({ nodeId, clock, disk, logs, machines }: OwnLogsInput): Promise<{
  readonly ownLogs: OwnLogs;
  readonly opened: ReadonlyMap<number, LogComponent>;
}> {
  const open = () =>
    logs.open(
      machines.map(({ group, stateMachine }) => ({ group, stateMachine: ownLogs.watching(stateMachine) })),
    );
  const ownLogs: OwnLogs = new OwnLogs({
    clock,
    hadJoined: await hasJoinedOthers(disk),
    reset: async (as) => {
      await resetLogs(disk, as === 'waiting');
      logs.beginWith(as === 'waiting' ? [] : [nodeId]);
    },
    open,
  });
  const opened = new Map([...(await open())].map(([group, log]) => [group, ownLogs.wrap(group, log)]));
  return { ownLogs, opened };
}
