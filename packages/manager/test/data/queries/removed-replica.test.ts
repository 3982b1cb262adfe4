import { expect, test } from 'vitest';
import { PlacedCluster } from '../../placed-cluster.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

test('a stale read goes to another member while the removal of its replica is not committed yet', async () => {
  const voters = ['n1', 'n2', 'n3'];
  const cluster = new SimulatedCluster(...voters);
  cluster.hasShard = false;
  await cluster.startAll(voters, { voters });
  await cluster.query('n1', 'SET a 1');
  await cluster.untilReady(...voters);
  const leader = await cluster.world.settle(cluster.at('n1').leadership.waitForLeader());
  const removed = voters.find((id) => id !== leader) as string;
  cluster.setLinks(20);

  const removal = cluster.at(leader).removeNode(removed);
  const reads: Promise<unknown>[] = [];
  for (let round = 0; round < 100 && cluster.voters(leader).includes(removed); round++)
    await cluster.world.pass(5);
  for (let round = 0; round < 20; round++, await cluster.world.pass(2))
    reads.push(
      cluster
        .at(removed)
        .read('GET a', { consistency: 'stale' })
        .then(({ rows }) => rows[0]?.[0], String),
    );
  expect(new Set(await cluster.world.settle(Promise.all(reads)))).toEqual(new Set([1]));
  await cluster.world.settle(removal);
});

test('a stale read goes to another member while a new replica is not confirmed or has not caught up', async () => {
  const voters = ['n1', 'n2', 'n3'];
  const cluster = await PlacedCluster.started(3, { count: 1, replicas: 'all' }, { voters });
  await cluster.start('n4', { voters: [], join: cluster.seeds(...voters), bootstrap: 'never' });
  const read = (group: number): Promise<unknown> =>
    cluster
      .at('n4')
      .read('COUNT', { consistency: 'stale', group })
      .then(({ rows }) => rows[0]?.[0], String);
  await cluster.until('n4 forwards reads', async () => (await cluster.world.settle(read(3))) === 0);
  cluster.setLinks(20);

  const added = cluster.at('n1').addNode({ id: 'n4' });
  const reads: Promise<unknown>[] = [];
  for (let round = 0; round < 100; round++, await cluster.world.pass(10)) reads.push(read(0), read(3));
  await cluster.world.settle(added);
  expect(cluster.voters('n4')).toBe('n1,n2,n3,n4');
  expect(new Set(await cluster.world.settle(Promise.all(reads)))).toEqual(new Set([0]));
});

test('a stale read on the only voter is safe to retry while that voter catches up after a restart', async () => {
  const cluster = new SimulatedCluster('n1');
  cluster.hasShard = false;
  await cluster.start('n1', { voters: ['n1'] });
  await cluster.query('n1', 'SET a 1');
  cluster.world.crash('n1');
  await cluster.start('n1', { voters: ['n1'] });
  const reads: Promise<unknown>[] = [];
  for (let round = 0; round < 1000; round++, await cluster.world.pass(1))
    reads.push(
      cluster
        .at('n1')
        .read('GET a', { consistency: 'stale' })
        .then(
          ({ rows }) => rows[0]?.[0],
          ({ code }) => code,
        ),
    );
  expect(new Set(await cluster.world.settle(Promise.all(reads)))).toEqual(
    new Set(['MANAGER_REPLICA_BEHIND', 1]),
  );
});

test('a stale read fails with the lag of its replica if no other member responds', async () => {
  const voters = ['n1', 'n2', 'n3'];
  const cluster = new SimulatedCluster(...voters);
  cluster.hasShard = false;
  await cluster.startAll(voters, { voters });
  await cluster.untilReady(...voters);
  const leader = await cluster.world.settle(cluster.at('n1').leadership.waitForLeader());
  const follower = voters.find((id) => id !== leader) as string;
  cluster.setLinks(20);
  await cluster.start(follower);
  await cluster.world.settle(cluster.at(follower).leadership.waitForLeader());
  cluster.world.partition([[follower], voters.filter((id) => id !== follower)]);

  const read = () =>
    cluster.outcome(cluster.at(follower).read('GET a', { consistency: 'stale', timeoutMs: 500 }));
  expect((await read()).code).toBe('MANAGER_REPLICA_BEHIND');
  await cluster.world.pass(30_000);
  expect(await read()).toEqual({ code: 'MANAGER_REPLICA_BEHIND', tookMs: 0 });
});
