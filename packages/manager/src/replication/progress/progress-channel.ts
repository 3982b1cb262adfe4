/** Connects the databases of a node that report long writes to their replicas on other nodes. */
import type { NodeContext } from '../../base/context.ts';
import { managerError } from '../../base/errors.ts';
import { handleControl } from '../../network/messaging/control.ts';
import { controlMessages } from '../../network/messaging/control-messages.ts';
import type { MessengerComponent } from '../../network/messaging/ports.ts';
import type { LogPort } from '../ports.ts';
import type { Shard } from '../shard.ts';
import { LongWrites } from './long-writes.ts';
import { pollTimeoutMs } from './replica-progress.ts';
import type { ProgressReport } from '../../network/messaging/control-schemas.ts';
import { orThrow, tryControl } from '../../network/messaging/peer-support.ts';

export interface ProgressChannelOptions {
  readonly context: NodeContext;
  readonly messenger: MessengerComponent;
  readonly databases: readonly Shard[];
  /** By group, whether or not this node is a member now. */
  readonly logs: ReadonlyMap<number, LogPort>;
  readonly onBug: (error: unknown) => void;
}

/** Sets `longWrites` of each such database. */
export function watchLongWrites({
  context,
  messenger,
  databases,
  logs,
  onBug,
}: ProgressChannelOptions): void {
  const { nodeId, clock, tracer } = context;
  const call = { timeoutMs: pollTimeoutMs, priority: 'High', failFast: true } as const;
  const exchange = (to: string, report: ProgressReport): Promise<ProgressReport> =>
    tryControl(messenger, to, controlMessages.replicaProgress, report, call).then(orThrow);
  for (const shard of databases) {
    const log = logs.get(shard.group);
    if (log !== undefined && shard.database.visibleIndex !== undefined)
      shard.longWrites = new LongWrites({ nodeId, clock, tracer, shard, log, exchange, onBug });
  }
  handleControl(messenger, controlMessages.replicaProgress, (report, { from }) => {
    const progress = databases.find(({ group }) => group === report.group)?.longWrites?.progress;
    if (progress === undefined)
      throw managerError('MANAGER_NOT_VOTER', `This node has no replica in Raft group ${report.group}.`);
    progress.received(from, report);
    return progress.report();
  });
}
