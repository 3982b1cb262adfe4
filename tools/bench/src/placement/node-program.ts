/** A node of `bench placement`: a manager with SQLite shards of three replicas. */
import { join } from 'node:path';
import { type Address, formatAddress, silentLogger } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import type { NodeIdentity } from '@cluster/programs/cluster';
import { sqlite } from '@cluster/sql';
import { serveParent } from '../process/remote.ts';

export interface HostOrder {
  readonly identity: NodeIdentity;
  readonly dataDir: string;
  readonly shards: number;
  readonly seeds: readonly string[];
}

export interface HostAddresses {
  readonly gossip: string;
  readonly transport: Address;
}

serveParent({
  start: async ({ dataDir, identity, seeds, shards }: HostOrder): Promise<HostAddresses> => {
    const bind = { host: '127.0.0.1', port: 0 };
    const node = await ClusterNetworkManager.create({
      ...identity,
      bind,
      transport: { bind },
      dataDir,
      join: [...seeds],
      voters: { expect: 3 },
      // As the manual advises for many shards on few cores: up to nine nodes share this machine.
      raft: { heartbeatMs: 500, electionTimeoutMinMs: 3000, electionTimeoutMaxMs: 6000 },
      stallToleranceMs: 2000,
      database: sqlite({ dir: join(dataDir, 'sql') }),
      shards: { count: shards, replicas: 3, open: ({ dir }) => sqlite({ dir }) },
      logger: silentLogger,
    });
    await node.start();
    return { gossip: formatAddress(node.gossipAddress), transport: node.transportAddress };
  },
});
