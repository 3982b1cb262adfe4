// Whole nodes in virtual time. The client can reach a gateway, but no replica.
import { expect, it } from 'vitest';
import { simulatedClient } from '../../simulated-client.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

it("a gateway forwards a client's change feed to a replica", async () => {
  const cluster = new SimulatedCluster('n1', 'n2');
  await cluster.startAll(['n1', 'n2'], { voters: ['n1'], clients: { web: { changes: true } } });
  await cluster.untilReady('n1', 'n2');
  const { world } = cluster;
  const client = await simulatedClient(cluster, 'web', ['n2'], (messenger) => ({
    ...messenger,
    request: (to, ...rest) =>
      to === 'n1' ? Promise.reject(new Error('unreachable')) : messenger.request(to, ...rest),
  }));
  const indexes: number[] = [];
  void (async () => {
    for await (const { index } of client.changes()) indexes.push(index);
  })();
  await world.pass(1000);
  const first = await world.settle(cluster.at('n1').query('ADD a 1'));
  await world.pass(20_000);
  const second = await world.settle(cluster.at('n1').query('ADD a 1'));
  await world.pass(1000);
  expect(indexes).toEqual([first.index, second.index]);
});
