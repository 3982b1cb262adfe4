/** Creates the transactions of a running manager from its other parts. Null if there are no records to decide transactions. */
import type { Components } from '../components.ts';
import type { Dispatcher } from '../messaging/dispatcher.ts';
import type { Environment } from '../environment.ts';
import { NodeTransactions, type NodeTransactionsOptions } from './node-transactions.ts';
import type { Services } from '../services.ts';
import type { ShardLogs } from '../replication/shard-logs.ts';

export interface OpenTransactionsInput extends Pick<NodeTransactionsOptions, 'onSettled' | 'onBug'> {
  readonly environment: Environment;
  readonly components: Components;
  readonly dispatcher: Dispatcher;
  /** The present services. They change, because a node may leave the log and join it again. */
  readonly services: () => Services | null;
  readonly shardLogs: ShardLogs;
}

export function openTransactions({
  environment,
  components,
  dispatcher,
  services,
  shardLogs,
  ...notices
}: OpenTransactionsInput): NodeTransactions | null {
  const { coordination, messenger } = components;
  if (!coordination) return null;
  const { nodeId, clock, tracer, config, shards = [], participants = {} } = environment;
  const transactions = new NodeTransactions({
    nodeId,
    clock,
    tracer,
    coordination: coordination.coordination,
    messenger,
    dispatcher,
    participants,
    shards,
    logOf: ({ group }) => {
      if (group !== 0) return shardLogs.of(group);
      const { proposer = null, components: now } = services() ?? {};
      const log = now?.log ?? null;
      return log === null || proposer === null ? null : { log, proposer };
    },
    replicas: () => services()?.replicas() ?? [],
    timeoutMs: config.queryTimeoutMs,
    ...notices,
  });
  for (const [group, log] of [[0, components.log] as const, ...(components.shards ?? [])])
    log?.onEvent((change) => transactions.logChanged(group, change));
  transactions.start();
  return transactions;
}
