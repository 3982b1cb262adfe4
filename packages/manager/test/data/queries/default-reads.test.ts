// A read is linearizable unless its caller names a weaker level, whichever way it enters the cluster.
import { ClusterError } from '@cluster/core';
import { rejection } from '@cluster/sim/testing';
import { expect, test } from 'vitest';
import type { Consistency } from '../../../src/data/queries/options.ts';
import type { ClusterMessage } from '../../../src/network/messaging/messages.ts';
import { simulatedClient } from '../../simulated-client.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];

interface Level {
  readonly consistency?: Consistency;
  readonly minIndex?: number;
}

function resultOf(response: ClusterMessage | undefined): { readonly rows: readonly (readonly unknown[])[] } {
  if (response?.kind !== 'QueryResult') throw new Error('not a result');
  if (response.failure !== null) throw new ClusterError(response.failure);
  return response;
}

async function setUp() {
  const cluster = new SimulatedCluster(...voters, 'gateway');
  cluster.hasShard = false;
  await cluster.startAll([...voters, 'gateway'], { voters });
  await cluster.untilReady(...voters, 'gateway');
  const leader = cluster.at('n1').leadership.status().leaderId ?? '';
  const [follower = '', other = ''] = voters.filter((name) => name !== leader);
  const client = await simulatedClient(cluster, 'web', [follower]);
  const [node, gateway, call] = [cluster.at(follower), cluster.at('gateway'), { timeoutMs: 2500 }];
  const readers = {
    follower: (level: Level) => node.query('GET a', { ...call, ...level }),
    gateway: (level: Level) => gateway.query('GET a', { ...call, ...level }),
    client: (level: Level) => client.query('GET a', { ...call, ...level }),
    message: (level: Level) =>
      gateway.sendMessage(follower, { kind: 'Query', sql: 'GET a', ...level }).then(resultOf),
  };
  return { cluster, world: cluster.world, leader, follower, other, readers };
}

test.each([
  ['with all nodes up', 'healthy'],
  ['with a voter down', 'down'],
  ['through a Query handler', 'handler'],
])('a default read sees the write that another node has just acknowledged, %s', async (_, situation) => {
  const { cluster, world, leader, follower, other, readers } = await setUp();
  if (situation === 'down') world.crash(other);
  if (situation === 'handler')
    cluster.at(follower).onMessage('Query', async ({ sql }) => {
      const { rows } = await cluster.at(follower).query(sql);
      return { kind: 'QueryResult', nodeId: follower, rows: rows.map((row) => [...row]) };
    });
  const broadcast = async () => {
    const { results } = await cluster.at(leader).broadcastMessage({ kind: 'Query', sql: 'GET a' });
    const result = results.find(({ nodeId }) => nodeId === follower);
    return resultOf(result?.status === 'delivered' ? result.answer : undefined);
  };
  let count = 0;
  for (let round = 0; round < 6; round++)
    for (const [name, read] of Object.entries({ ...readers, broadcast })) {
      const writing = cluster.at(leader).query('ADD a 1');
      const { rows } = await world.settle(writing.then(() => read({})));
      expect([name, rows]).toEqual([name, [[++count]]]);
    }
});

test.each([undefined, 0])(
  'read-your-writes holds after a write to which a Query handler gives the index %s',
  async (index) => {
    const { cluster, world, follower } = await setUp();
    const node = cluster.at(follower);
    const levels: unknown[] = [];
    node.onMessage('Query', async ({ sql, consistency, minIndex }) => {
      if (sql.startsWith('GET')) levels.push(consistency);
      const { rows } = await node.query(sql, { consistency, minIndex });
      return { kind: 'QueryResult', nodeId: follower, rows: rows.map((row) => [...row]), index };
    });
    const client = await simulatedClient(cluster, 'report', [follower]);
    const senders = [
      (sql: string, level: Level) => client.query(sql, { ...level, local: true }),
      (sql: string, level: Level) =>
        cluster
          .at('gateway')
          .sendMessage(follower, { kind: 'Query', sql, ...level })
          .then(resultOf),
    ];
    for (const send of senders) {
      levels.length = 0;
      const read = (consistency: Consistency) => world.settle(send('GET a', { consistency }));
      await read('stale');
      await read('read-your-writes');
      await world.settle(send('ADD a 1', {}));
      await read('read-your-writes');
      await read('read-your-writes');
      expect(levels).toEqual(['stale', 'stale', 'linearizable', 'linearizable']);
    }
  },
);

test('without a quorum, a default read names the weaker levels, and those are served', async () => {
  const { cluster, world, leader, follower, other, readers } = await setUp();
  const index = (await world.settle(cluster.at(leader).query('SET a 1'))).index ?? 0;
  await world.pass(1000);
  for (const name of [leader, other]) world.crash(name);
  const node = cluster.at(follower);
  const reads = [...Object.values(readers), () => node.read('GET a', { timeoutMs: 2500 })];
  for (const error of await world.settle(Promise.all(reads.map((read) => rejection(read({}))))))
    expect(error).toMatchObject({
      advice: expect.stringContaining("'read-your-writes' or 'stale'"),
      stateChanged: false,
    });
  const levels: Level[] = [
    { consistency: 'read-your-writes' },
    { consistency: 'stale' },
    { minIndex: index },
  ];
  for (const read of Object.values(readers))
    for (const level of levels) expect((await world.settle(read(level))).rows).toEqual([[1]]);

  await world.pass(15_000);
  const failed = await world.settle(rejection(readers.follower({})));
  expect(failed).toMatchObject({ line: expect.stringMatching(/has no quorum.*'stale'.*maxStalenessMs/) });
  const weaker = await world.settle(rejection(readers.follower({ consistency: 'stale' })));
  expect(weaker).toMatchObject({ advice: expect.not.stringContaining("'stale'") });
  expect(await node.healthCheck()).toMatchObject({ ready: false });
  expect((await world.settle(node.status())).nodes).toContainEqual(expect.objectContaining({ id: follower }));
});
