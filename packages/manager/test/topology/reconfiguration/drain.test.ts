// `removeNode()` with placed shards, on whole simulated nodes.
import { expect, it } from 'vitest';
import type { ClusterStatus } from '../../../src/operations/health/cluster-status.ts';
import { PlacedCluster } from '../../placed-cluster.ts';

const names = ['n1', 'n2', 'n3', 'n4'];
const statusAt = (cluster: PlacedCluster, id: string): Promise<ClusterStatus> =>
  cluster.world.settle(cluster.at(id).status());
const stores = (cluster: PlacedCluster, id: string): boolean =>
  cluster.groups.some((group) => cluster.hostsOf(group).includes(id));

/** Three voters and a learner, each with a replica. */
async function started() {
  const cluster = await PlacedCluster.started(4, { count: 2, replicas: 3 }, { voters: { expect: 3 } });
  for (const group of cluster.groups) await cluster.queryShard('n1', group, 'ADD a 1');
  await cluster.until('all nodes are hosts', async () => {
    const { shards = [] } = await statusAt(cluster, 'n1');
    return (
      names.every((id) => stores(cluster, id)) &&
      shards.every(({ group, move }) => !move && cluster.hostsOf(group).length === 3)
    );
  });
  const { leaderId, nodes } = await statusAt(cluster, 'n1');
  const [learner = ''] = nodes.flatMap(({ id, votes }) => (votes ? [] : id));
  const [follower = ''] = names.filter((id) => id !== leaderId && id !== learner);
  return { cluster, leader: leaderId as string, follower, learner };
}

async function expectRemoved(cluster: PlacedCluster, removed: string): Promise<void> {
  const others = names.filter((id) => id !== removed);
  const [asked = ''] = others;
  await cluster.world.pass(1000);
  const { drains, nodes, shards = [] } = await statusAt(cluster, asked);
  expect(drains).toEqual([]);
  expect(nodes.flatMap(({ id, votes }) => (votes ? id : []))).toEqual(others);
  expect(nodes.find(({ id }) => id === removed)?.health?.role ?? 'none').toBe('none');
  expect(shards.map(({ hosts }) => hosts.map(({ id }) => id))).toEqual([others, others]);
  for (const group of cluster.groups) expect(await cluster.queryShard(asked, group, 'COUNT')).toBe(1);
}

it('the leader drains itself and deletes its replicas, and a concurrent drain is refused', async () => {
  const { cluster, follower, leader, learner } = await started();
  const first = cluster
    .at(leader)
    .removeNode(leader)
    .then(() => stores(cluster, leader));
  const second = cluster
    .at(follower)
    .removeNode(learner)
    .catch((error: unknown) => error);
  expect(await cluster.world.settle(Promise.all([first, second]))).toMatchObject([
    false,
    {
      message: `Cannot remove ${learner}: only 2 hosts would remain, and each shard needs 3.`,
      stateChanged: false,
    },
  ]);
  await expectRemoved(cluster, leader);
});

it('a drain outlives its caller and its leader', async () => {
  const { cluster, follower, leader, learner } = await started();
  const call = cluster.at(leader).removeNode(learner, { timeoutMs: 100 });
  expect(await cluster.world.settle(call.catch(({ message }: Error) => message))).toContain(
    `${learner} was draining: it is still a member of`,
  );
  await cluster.start(leader);
  await cluster.until('the drain ends', async () => (await statusAt(cluster, follower)).drains?.length === 0);
  expect(stores(cluster, learner)).toBe(false);
  await expectRemoved(cluster, learner);
});

it('the drain of a dead node can be cancelled and repeated', async () => {
  const { cluster, follower, leader, learner } = await started();
  cluster.world.crash(learner);
  const call = cluster
    .at(leader)
    .removeNode(learner)
    .catch((error: unknown) => error);
  await cluster.world.pass(100);
  expect((await statusAt(cluster, follower)).drains).toMatchObject([{ nodeId: learner }]);
  await cluster.world.settle(cluster.at(follower).cancelDrain(learner));
  expect(await cluster.world.settle(call)).toMatchObject({ code: 'MANAGER_ROSTER_CHANGED' });
  expect((await statusAt(cluster, follower)).drains).toEqual([]);
  await cluster.world.settle(cluster.at(follower).removeNode(learner));
  await expectRemoved(cluster, learner);
  expect((await cluster.outcome(cluster.at(follower).cancelDrain(learner))).code).toBe(
    'MANAGER_NODE_UNKNOWN',
  );
});

it('a learner gets no leave permit while one of its shards needs it', async () => {
  const { cluster, leader, learner } = await started();
  await cluster.start(learner, {
    join: cluster.seeds(leader),
    voters: { expect: 3 },
    leaveQuorumWaitMs: 60_000,
  });
  await cluster.untilReady(learner);
  const hosts = cluster.groups.map((group) => cluster.hostsOf(group)).find((all) => all.includes(learner));
  const other = hosts?.find((id) => id !== learner && id !== leader) as string;
  cluster.world.crash(other);
  await cluster.world.pass(5000);
  const leaving = cluster.at(learner).leave();
  await cluster.world.pass(100);
  expect((await cluster.failing(learner))['lifecycle']).toContain(
    'only 1 of 3 voters would remain, and the quorum is 2 (Raft group shard',
  );
  // The planner replaces the crashed host.
  expect((await cluster.outcome(leaving)).tookMs).toBeLessThan(20_000);
  for (const group of cluster.groups) expect(await cluster.queryShard(leader, group, 'GET a')).toBe(1);
});

it('a dead node is drained by nodes that have started after its death', async () => {
  const { cluster, follower, learner } = await started();
  const others = names.filter((id) => id !== learner);
  for (const id of names) cluster.world.crash(id);
  for (const id of others) await cluster.start(id);
  await cluster.untilReady(...others);
  await cluster.world.settle(cluster.at(follower).removeNode(learner));
  await expectRemoved(cluster, learner);
});

it('a host whose disk is full is drained, and keeps the files that it cannot delete', async () => {
  const { cluster, leader, learner } = await started();
  cluster.world.perform({ type: 'diskFull', node: learner, full: true });
  await cluster.world.settle(cluster.at(leader).removeNode(learner, { timeoutMs: 30_000 }));
  expect(stores(cluster, learner)).toBe(true);
  cluster.world.crash(learner);
  await expectRemoved(cluster, learner);
});

it('a name that no node can have is unknown', async () => {
  const { cluster, follower } = await started();
  const [name, call] = ['n'.repeat(129), { timeoutMs: 3000 }];
  expect((await cluster.outcome(cluster.at(follower).cancelDrain(name, call))).code).toBe(
    'MANAGER_NODE_UNKNOWN',
  );
});

it.each([
  ['while the successor is promoted', true],
  ['when the last member without it is removed', false],
])(
  "a removal under 'all' leaves every shard first, although `replicas` takes effect %s",
  async (_, isSet) => {
    const config = { voters: { expect: 3 } };
    const cluster = await PlacedCluster.started(3, { count: 2 }, config);
    cluster.shards = { count: 2, replicas: 3 };
    for (const id of ['n2', 'n3']) {
      await cluster.start(id);
      await cluster.untilReady('n1', 'n2', 'n3');
    }
    await cluster.start('n4', { ...config, join: cluster.seeds('n2') });
    await cluster.untilReady('n4');
    if (isSet) await cluster.start('n1');
    await cluster.world.settle(cluster.at('n2').removeNode('n1'));
    const { shards = [] } = await statusAt(cluster, 'n2');
    expect(shards.flatMap(({ hosts }) => hosts.map(({ id }) => id))).not.toContain('n1');
    for (const id of ['n1', 'n3']) cluster.world.crash(id);
    for (const group of cluster.groups) expect(await cluster.queryShard('n2', group, 'COUNT')).toBe(0);
  },
);
