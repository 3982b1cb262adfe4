// `status()` names the cause of a slow cluster, and no other.
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, test } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = ['a', 'b', 'c'];

async function start(cluster = new SimulatedCluster(...names)): Promise<SimulatedCluster> {
  await cluster.startAll(names, { voters: names });
  await cluster.untilReady(...names);
  await cluster.world.pass(5000);
  return cluster;
}

async function problems(cluster: SimulatedCluster): Promise<readonly string[]> {
  const { nodes } = await cluster.world.settle(cluster.at('a').status());
  return nodes.flatMap(({ id, health, warnings = [], slow = [] }) =>
    [...(health?.reasons ?? []), ...warnings, ...slow.map(({ detail }) => detail)].map(
      (text) => `${id}: ${text}`,
    ),
  );
}

test('a slow link is named with its round trip', async () => {
  const cluster = await start();
  expect(await problems(cluster)).toEqual([]);
  cluster.setLinks(320);
  await cluster.world.pass(80_000);
  for (let round = 0; round < 12; round++) await cluster.query('b', 'SET k 1');
  expect(await problems(cluster)).toEqual(
    names.map((id) =>
      expect.stringMatching(`^${id}: paths: the link to . is degraded \\(round trip [23]\\d\\d ms`),
    ),
  );
});

test('a lossy link is named with its loss', async () => {
  const cluster = await start();
  cluster.world.setLink('b', 'c', { lossRate: 0.25 });
  await cluster.world.pass(60_000);
  expect(await problems(cluster)).toEqual([
    expect.stringMatching(/^b: paths: the link to c .*\d+% /),
    expect.stringMatching(/^c: paths: the link to b .*\d+% /),
  ]);
});

test('a slow shard with few writes is named beside a busy database', async () => {
  const cluster = new SimulatedCluster(...names);
  let held: (() => void)[] | null = null;
  cluster.createShard = (name) => {
    const database = new KvDatabase();
    const apply = database.stateMachine.apply.bind(database.stateMachine);
    if (name === 'b')
      database.stateMachine.apply = (...call) =>
        held === null ? apply(...call) : void held.push(() => apply(...call));
    return database;
  };
  await start(cluster);
  for (let round = 0; round < 6; round++) {
    const calls: (() => void)[] = (held = []);
    const write = cluster.at('a').query('SET k 1', { group: 3 });
    await cluster.world.pass(700);
    held = null;
    for (const call of calls) call();
    await cluster.world.settle(write);
    for (let at = 0; at < 4; at++) await cluster.world.pass(900).then(() => cluster.query('a', 'SET k 1'));
  }
  expect(await problems(cluster)).toEqual([
    expect.stringMatching(/^b: slow apply: .* \d+ ms in shard stock$/),
  ]);
});

test('a wait for the write lock names the node of the holder, until it is over', async () => {
  const cluster = await start();
  const { world } = cluster;
  for (let round = 0; round < 8; round++) {
    const transaction = await world.settle(cluster.at('c').transactions.begin());
    await world.settle(transaction.query('BEGIN IMMEDIATE'));
    const write = cluster.at('b').query('SET k 1');
    for (let at = 0; at < 3; at++) await world.pass(600).then(() => problems(cluster));
    await world.settle(Promise.all([transaction.abort('it is over'), write]));
  }
  expect(await problems(cluster)).toEqual([
    expect.stringMatching(/^b: write lock: requests wait for .*s, last held by a transaction on c$/),
  ]);
  await world.pass(31_000);
  expect(await problems(cluster)).toEqual([]);
});
