import type { DatabaseHost } from '@cluster/transactions/database';
import type { SqlPorts } from '../../src/node/ports.ts';
import { StoredReplica } from './stored-replica.ts';

/** A replica that is attached as a shard. @param node the same object for the shards of one node. */
export function shardReplica(dir: string, ports: SqlPorts, node: DatabaseHost['node']): StoredReplica {
  const replica = new StoredReplica({ dir, scrubBytesPerSecond: 0 }, ports);
  const manager = { shard: { group: 1, name: dir, manager: {} } };
  replica.database.attach({ node, manager, channel: { serve: () => undefined } } as unknown as DatabaseHost);
  return replica;
}
