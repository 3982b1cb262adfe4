/** A node of `bench priority`: a manager with SQLite and default settings. */
import { join } from 'node:path';
import { formatAddress, silentLogger } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { serveParent, startAndJoin } from '@cluster/programs/child';
import { sqlite } from '@cluster/sql';
import type { ManagerOrder } from '../manager/session-program.ts';

let node: ClusterNetworkManager;

serveParent({
  startManager: async ({ options, seeds }: ManagerOrder) => {
    const database = sqlite({ dir: join(options.dataDir ?? '', 'sql') });
    node = await ClusterNetworkManager.create({ ...options, database, logger: silentLogger });
    return formatAddress((await startAndJoin(node, seeds)).gossip);
  },
  waitForLeader: () => node.leadership.waitForLeader({ timeoutMs: 30_000 }),
  transportAddress: () => formatAddress(node.transportAddress),
});
