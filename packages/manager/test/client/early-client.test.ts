// A client's first write opens a session, which it retries while there is no leader.
import { expect, it } from 'vitest';
import { PlacedCluster } from '../placed-cluster.ts';
import { simulatedClient } from '../simulated-client.ts';

const config = { voters: { expect: 3 }, raft: {} };

it('waits for the bootstrap of its cluster without reaching the limit of new sessions', async () => {
  const cluster = new PlacedCluster({ count: 1, replicas: 'all' });
  await cluster.startAll(['n1', 'n2'], config);
  const client = await simulatedClient(cluster, 'web', ['n1', 'n2']);
  const write = client.query('ADD k 1', { timeoutMs: 120_000 }).then(
    () => 'applied',
    ({ code }) => code,
  );
  await cluster.world.pass(60_000);
  await cluster.start('n3', { ...config, join: cluster.seeds('n1', 'n2') });
  expect(await cluster.world.settle(write)).toBe('applied');
  expect((await cluster.world.settle(client.query('GET k'))).rows).toEqual([[1]]);
});
