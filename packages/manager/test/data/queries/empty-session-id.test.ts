import { expect, test } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

test('an empty session ID has no owner, so its reads are balanced', async () => {
  const voters = ['n1', 'n2', 'n3'];
  const cluster = new SimulatedCluster(...voters);
  cluster.hasShard = false;
  await cluster.startAll(voters, { voters });
  for (const id of voters) cluster.at(id).sessions.serve(() => ({ handle: (request) => request }));
  await cluster.untilReady(...voters);
  const node = cluster.at('n1');
  await cluster.world.settle(node.sessions.call('ann', new Uint8Array(1)));
  await cluster.world.pass(5000);
  const nodesOf = async (sessionId: string): Promise<number> => {
    const nodes = new Set<string>();
    for (let i = 0; i < 30; i++) {
      const route = await node.routeQuery('SELECT 1', { sessionId, readOnly: true });
      route.done({ ok: true, latencyMs: 1 });
      nodes.add(route.nodeId);
    }
    return nodes.size;
  };
  expect([await nodesOf('ann'), await nodesOf('')]).toEqual([1, 3]);
});
