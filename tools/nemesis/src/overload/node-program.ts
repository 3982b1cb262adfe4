/** One node with all its ports open. On SIGTERM it drains and leaves, as the `cluster` command does. */
import { join } from 'node:path';
import type { CreateOptions } from '@cluster/manager/node';
import { attachToParent, failWith } from '@cluster/programs/child';
import { runNode } from '@cluster/programs/node';
import { sqlite } from '@cluster/sql';
import { serveSql } from '@cluster/sql/server';
import type { NodeConfig, NodePorts } from './nodes.ts';

const { nodeId, voters, dataDir, gossipPort, sqlPort, seeds } = attachToParent() as NodeConfig;
const options: CreateOptions = {
  nodeId,
  voters,
  dataDir,
  bind: `127.0.0.1:${gossipPort}`,
  join: seeds,
  admin: { bind: '127.0.0.1:0' },
  inspect: true,
  clients: { shop: {}, greedy: {}, report: { may: 'read' } },
  logger: {
    log: (level, text) => {
      if (level !== 'debug' && level !== 'info') console.log(text);
    },
  },
  database: sqlite({ dir: join(dataDir, 'sql') }),
};
const tokens = { shop: 'shop', greedy: 'greedy', report: 'report' };
let server: Awaited<ReturnType<typeof serveSql>> | undefined;

await runNode(options, (node) => {
  node.onEvent((event) => {
    if (event.type === 'LogFailed') failWith(event.error);
  });
  return {
    async serve(): Promise<NodePorts> {
      server = await serveSql(node, { bind: `127.0.0.1:${sqlPort}`, tokens });
      const lab = Number(new URL(node.inspectUrl ?? '').port);
      return { sql: sqlPort, admin: node.adminAddress?.port ?? 0, lab };
    },
    async stop(): Promise<void> {
      await server?.drain();
      await node.leave();
    },
  };
});
