/** One node with all its ports open. On SIGTERM it drains and leaves, as the `cluster` command does. */
import { join } from 'node:path';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { attachToParent, failWith } from '@cluster/programs/child';
import { sqlite } from '@cluster/sql';
import { serveSql } from '@cluster/sql/server';
import type { NodeConfig, NodePorts } from './nodes.ts';

const { nodeId, voters, dataDir, gossipPort, sqlPort, seeds } = attachToParent() as NodeConfig;
const manager = await ClusterNetworkManager.create({
  nodeId,
  voters,
  dataDir,
  bind: `127.0.0.1:${gossipPort}`,
  join: seeds,
  admin: { bind: '127.0.0.1:0' },
  inspect: true,
  clients: { shop: {}, greedy: {}, report: { may: 'read' } },
  logger: { log: (level, text) => void (level === 'debug' || level === 'info' || console.log(text)) },
  database: sqlite({ dir: join(dataDir, 'sql') }),
});
manager.onEvent((event) => {
  if (event.type === 'LogFailed') failWith(event.error);
});
await manager.start();
const tokens = { shop: 'shop', greedy: 'greedy', report: 'report' };
const server = await serveSql(manager, { bind: `127.0.0.1:${sqlPort}`, tokens });
const shutDown = async (): Promise<void> => {
  await server.drain();
  await manager.leave();
  process.exit(0);
};
process.once('SIGTERM', () => void shutDown());
const lab = Number(new URL(manager.inspectUrl ?? '').port);
process.send?.({ sql: sqlPort, admin: manager.adminAddress?.port ?? 0, lab } satisfies NodePorts);
