/** The node program: one manager in a child process, which its parent calls through a {@link Remote}. */
import { ClusterNetworkManager, type CreateOptions } from '@cluster/manager/node';
import { failWith, type Methods, serveParent } from './child.ts';

/**
 * Starts a manager, and then serves calls. SIGTERM runs the method `stop`, and exits with code 0.
 * @param methodsOf runs before the manager starts. Its methods extend or replace the default ones.
 */
export async function runNode(
  options: CreateOptions,
  methodsOf: (node: ClusterNetworkManager) => Methods = () => ({}),
): Promise<void> {
  const node = await ClusterNetworkManager.create(options);
  const methods = {
    addresses: () => ({ gossip: node.gossipAddress, transport: node.transportAddress }),
    join: async (seeds: string[]) => {
      await node.joinCluster(seeds);
    },
    status: () => node.status(),
    health: () => node.healthCheck(),
    remove: (nodeId: string) => node.removeNode(nodeId, { timeoutMs: 600_000 }),
    stop: () => node.leave().then(() => node.stop()),
    ...methodsOf(node),
  };
  await node.start();
  process.once('SIGTERM', () => void methods.stop().then(() => process.exit(0), failWith));
  serveParent(methods);
}
