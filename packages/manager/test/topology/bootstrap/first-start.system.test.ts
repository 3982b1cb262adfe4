// Nodes that serve sessions from their start, before their cluster exists: whole nodes in virtual time.
import { expect, it } from 'vitest';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { serveCounters } from '../../roles/every-role.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const namesOf = (count: number): string[] => Array.from({ length: count }, (_, at) => `n${at + 10}`);

async function serve(cluster: SimulatedCluster, name: string, config: ManagerConfigInput): Promise<void> {
  await cluster.start(name, { join: cluster.seeds('n10'), ...config });
  serveCounters(cluster.at(name));
}

it('the node that bootstraps the cluster gets a lock without waiting for a lease TTL', async () => {
  const cluster = new SimulatedCluster(...namesOf(3));
  for (const name of namesOf(3))
    await serve(cluster, name, { voters: { expect: 3 }, coordination: { leaseTtlMs: 20_000 } });
  const { code, tookMs } = await cluster.outcome(cluster.at('n10').locks.acquire('job'));
  expect(code).toBe('ok');
  expect(tookMs).toBeLessThan(5000);
});

it('a node that waits for its cluster does not dial the others in search of the control store', async () => {
  const cluster = new SimulatedCluster(...namesOf(20));
  for (const name of namesOf(20)) await serve(cluster, name, { voters: { expect: 3 }, bootstrap: 'never' });
  await cluster.world.pass(5000);
  expect(cluster.at('n29').getAliveMembers()).toHaveLength(20);
  expect(cluster.at('n29').getAllMetrics().communication['peers_connected']).toBeLessThan(4);
});

it('a listed voter that joins after the bootstrap holds the partition quorum', async () => {
  const voters = namesOf(3);
  const cluster = new SimulatedCluster(...voters);
  await cluster.startAll(['n10', 'n11'], { voters, quorum: {} });
  expect(await cluster.query('n10', 'SET key 1')).toBe('ok');
  await cluster.start('n12', { voters, quorum: {}, bootstrap: 'never', join: cluster.seeds('n10') });
  await cluster.untilReady('n12');
  expect(cluster.at('n12').quorum).toMatchObject({ holdsQuorum: true, roster: { members: voters } });
});

it('a majority of the listed voters bootstraps although a gateway has seen the third stop before the first election', async () => {
  const voters = namesOf(3);
  const cluster = new SimulatedCluster(...voters, 'gateway');
  const config = { voters, join: cluster.seeds('gateway') };
  await cluster.start('gateway', { voters });
  await cluster.start('n10', config);
  await cluster.world.pass(2000);
  cluster.world.crash('n10');
  await cluster.world.pass(20_000);
  for (const name of ['n11', 'n12']) await cluster.start(name, config);
  await cluster.untilReady('n11', 'gateway');
  expect(await cluster.query('gateway', 'SET key 1')).toBe('ok');
});
