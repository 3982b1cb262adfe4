import { expect, it } from 'vitest';
import type { ShardStatus } from '../../../src/operations/health/shard-status.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];

async function started(): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(...voters, 'gateway');
  cluster.shardCount = 2;
  await cluster.startAll([...voters, 'gateway'], { voters });
  await cluster.untilReady(...voters, 'gateway');
  await cluster.world.pass(2000);
  return cluster;
}

const shardsAt = async (
  cluster: SimulatedCluster,
  name: string,
): Promise<readonly ShardStatus[] | undefined> =>
  (await cluster.world.settle(cluster.at(name).status())).shards;

const hostsWith = (...states: readonly string[]): readonly object[] =>
  voters.map((id, at) => ({ id, state: states[at] }));

it('a voter and a gateway show the hosts, leader and failure margin of each shard while voters fail', async () => {
  const cluster = await started();
  const leaderOf = (group: number): string | null =>
    voters.find(
      (id) =>
        cluster.world.isUp(id) && cluster.at(id).prometheus().includes(`raft_is_leader{group="${group}"} 1`),
    ) ?? null;
  for (const [victim, failureMargin, hosts] of [
    [null, 1, hostsWith('voting', 'voting', 'voting')],
    ['n3', 0, hostsWith('voting', 'voting', 'unreachable')],
    ['n2', -1, hostsWith('voting', 'unreachable', 'unreachable')],
  ] as const) {
    if (victim !== null) cluster.world.crash(victim);
    await cluster.world.pass(20_000);
    for (const name of ['n1', 'gateway'])
      expect(await shardsAt(cluster, name)).toEqual([
        { group: 3, name: 'stock', hosts, leaderId: leaderOf(3), sizeBytes: null, failureMargin },
        { group: 4, name: 'stock1', hosts, leaderId: leaderOf(4), sizeBytes: null, failureMargin },
      ]);
  }
});

it('a voter whose settings lack a shard lists it, and lowers the margin of only that shard', async () => {
  const cluster = await started();
  cluster.shardCount = 1;
  await cluster.start('n3');
  await cluster.world.pass(10_000);
  expect(await shardsAt(cluster, 'n3')).toMatchObject([
    { name: 'stock', failureMargin: 1 },
    { name: 'stock1', failureMargin: 0, hosts: hostsWith('voting', 'voting', 'missing') },
  ]);
});
