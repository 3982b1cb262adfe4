// Learners of the main group take no part in a split brain, but may hold the quorum of a placed shard.
import { expect, it } from 'vitest';
import { PlacedCluster } from '../../placed-cluster.ts';

/** A shard on both learners of five hosts, and a second cluster with these voters, which they have not met. */
async function twoClusters(...others: readonly string[]) {
  const cluster = await PlacedCluster.started(5, { count: 2, replicas: 3 }, { voters: { expect: 3 } });
  const voters = cluster.voters('n1').split(',');
  const learners = ['n1', 'n2', 'n3', 'n4', 'n5'].filter((id) => !voters.includes(id));
  const group = cluster.groups.find((one) => learners.every((id) => cluster.hostsOf(one).includes(id)));
  const shard = (sql: string): Promise<unknown> =>
    cluster.queryShard(learners[0] as string, group as number, sql, 2000);
  expect(await shard('ADD a 1')).toBe(1);
  await cluster.query('n1', 'SET a 1');
  await cluster.startAll(others, { voters: { expect: others.length } });
  expect(await cluster.query('n6', 'SET a 1')).toBe('ok');
  const meet = async (): Promise<void> => {
    await cluster.until("n6's own search for seeds has ended", async () => {
      const { code } = await cluster.outcome(cluster.join('n6', ...learners));
      return code !== 'MANAGER_JOIN_IN_PROGRESS';
    });
    await cluster.world.pass(6000);
  };
  return { cluster, group: group as number, learners, meet, shard, voters };
}

const refused = expect.stringMatching(/^MANAGER_/);

it('the shards of a fenced cluster take no calls, until the fence is lifted', async () => {
  const others = ['n6', 'n7', 'n8', 'n9'];
  const { cluster, meet, shard, voters } = await twoClusters(...others);
  await meet();
  for (const id of voters) expect(await cluster.query(id, 'GET a')).toBe('MANAGER_SPLIT_BRAIN');
  expect([await shard('ADD a 1'), await shard('GET a')]).toEqual([refused, refused]);
  expect(await cluster.queryShard('n6', 3, 'ADD b 1')).toBe(1);
  for (const id of others) cluster.world.crash(id);
  await cluster.world.pass(10_000);
  for (const id of voters)
    for (const other of others) await cluster.outcome(cluster.at(id).removeNode(other));
  await cluster.until('the shard is served again', async () => (await shard('GET a')) === 1);
});

it('hosts without a main quorum stop serving their shards when they meet another cluster', async () => {
  const { cluster, meet, shard, voters } = await twoClusters('n6');
  for (const id of voters) cluster.world.crash(id);
  await cluster.world.pass(3000);
  expect(await shard('ADD a 1')).toBe(2);
  await meet();
  expect([await shard('ADD a 1'), await shard('GET a')]).toEqual([refused, refused]);
});

it('a fenced voter forwards no call to the hosts of a shard that are not fenced yet', async () => {
  const others = ['n6', 'n7', 'n8', 'n9'];
  const { cluster, group, learners, shard, voters } = await twoClusters(...others);
  const voter = voters.find((id) => !cluster.hostsOf(group).includes(id)) as string;
  for (const id of [...voters, ...learners].filter((one) => one !== voter))
    for (const other of others) {
      cluster.world.cut(id, other);
      cluster.world.cut(other, id);
    }
  await cluster.outcome(cluster.join(voter, 'n6'));
  await cluster.until(
    'the voter is fenced',
    async () => (await cluster.query(voter, 'SET b 1')) === 'MANAGER_SPLIT_BRAIN',
  );
  const [manager, options] = [cluster.at(voter), { group, timeoutMs: 500 }];
  const calls = {
    transaction: async () => {
      const transaction = await manager.transactions.begin({ timeoutMs: 500 });
      await transaction.query('ADD a 1', { participant: `shard-${group}` });
      await transaction.commit();
    },
    write: () => manager.query('ADD a 1', options),
    propose: () => manager.propose(new TextEncoder().encode('ADD a 1'), options),
    query: () => manager.query('GET a', { ...options, consistency: 'linearizable' }),
    read: () => manager.read('GET a', options),
    rows: () => manager.rows('GET a', options).next(),
    barrier: () => manager.barrier(options),
    interactiveTransaction: async () =>
      cluster.databaseOf(voter, group).host?.channel.forward(learners[0] as string, new Uint8Array(), 500),
  };
  for (const [name, call] of Object.entries(calls))
    expect([name, (await cluster.outcome(call())).code]).toEqual([name, 'MANAGER_SPLIT_BRAIN']);
  expect(await shard('GET a')).toBe(1);
});
