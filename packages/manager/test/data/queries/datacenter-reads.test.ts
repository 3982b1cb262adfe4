// The wait for a read index is neither load nor latency of a replica, so default reads stay in their datacenter.
import { expect, test } from 'vitest';
import { simulatedClient } from '../../simulated-client.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];
const far = { delayMinMs: 30, delayMeanMs: 31 };

test('default reads of a node and of a client stay in their datacenter, although the leader is in another', async () => {
  const cluster = new SimulatedCluster(...voters);
  const { world } = cluster;
  cluster.hasShard = false;
  const setFar = (a: string, b: string): void => {
    world.setLink(a, b, far);
    world.setLink(b, a, far);
  };
  for (const a of voters) for (const b of voters) if (a < b) setFar(a, b);
  const join = cluster.seeds(...voters);
  for (const name of voters) await cluster.start(name, { voters, join, datacenter: `dc-${name}` });
  await cluster.untilReady(...voters);
  const near = voters.find((name) => name !== cluster.at('n1').leadership.status().leaderId) ?? '';
  const client = await simulatedClient(cluster, 'web', voters);
  for (const name of voters) if (name !== near) setFar('web', name);
  for (const reader of [cluster.at(near), client]) {
    // 200 reads per second, of which about 30 wait at any time.
    const reads = Array.from({ length: 600 }, (_, at) =>
      world.wait(5 * at).then(() => reader.query('GET a')),
    );
    const settled = (await world.settle(Promise.all(reads))).slice(200);
    expect(settled.filter(({ nodeId }) => nodeId !== near).length / settled.length).toBeLessThan(0.05);
  }
});
