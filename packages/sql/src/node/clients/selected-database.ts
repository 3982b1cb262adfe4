/** Applies the options `group` and `shardKey` of this package's calls. The manager or client resolves them. */
import { argumentError } from '@cluster/core/support';
import type { ShardOptions } from '@cluster/transactions';
import { type DatabaseManager, hasShardKey, mainParticipant } from '@cluster/transactions/database';

/** The name of a manager's database, as in permissions. */
export const databaseNameOf = (cluster: DatabaseManager): string => cluster.shard?.name ?? mainParticipant;

/** Null: the call selects no database. @throws ClusterError `SQL_ARGUMENT_INVALID` */
export function selectorIn(call: string, options: ShardOptions): ShardOptions | null {
  const { group, shardKey } = options;
  if (!hasShardKey(call, options, 'SQL_ARGUMENT_INVALID') && group === undefined) return null;
  return { ...(group !== undefined && { group }), ...(shardKey !== undefined && { shardKey }) };
}

/** The manager of the selected database. @throws ClusterError `SQL_ARGUMENT_INVALID`, or that of `shardOf()`. */
export async function selectedManager(
  cluster: DatabaseManager,
  selector: ShardOptions,
): Promise<DatabaseManager> {
  if (selector.shardKey === undefined && selector.group === (cluster.shard?.group ?? 0)) return cluster;
  if (cluster.shardOf === undefined || cluster.forShard === undefined)
    throw argumentError(
      'SQL_ARGUMENT_INVALID',
      'the options group and shardKey need a ClusterNetworkManager',
    );
  return cluster.forShard((await cluster.shardOf(selector)).name);
}
