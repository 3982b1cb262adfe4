// `voters: { expect }` with whole nodes in virtual time.
import { expect, it } from 'vitest';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = { expect: 3, replaceAfterMs: 5000 };

/** Nodes n1, n2, … that join one after another, with `key` written. */
async function formed(
  size: number,
  configOf: (name: string) => ManagerConfigInput = () => ({}),
): Promise<SimulatedCluster> {
  const names = Array.from({ length: 6 }, (_, i) => `n${i + 1}`);
  const cluster = new SimulatedCluster(...names);
  for (const name of names.slice(0, size)) {
    await cluster.start(name, { voters, ...configOf(name) });
    if (name !== 'n1') await cluster.join(name, 'n1');
  }
  expect(await cluster.query('n2', 'SET key 1')).toBe('ok');
  return cluster;
}

it('nothing is bootstrapped before the expected nodes have met, and the first write is on three voters', async () => {
  const cluster = new SimulatedCluster('n1', 'n2', 'n3');
  for (const name of ['n1', 'n2', 'n3']) await cluster.start(name, { voters });
  const leader = cluster.at('n2').leadership.waitForLeader();
  const votersAtWrite = cluster
    .at('n1')
    .query('SET key 1', { timeoutMs: 60_000 })
    .then(() => cluster.voters('n1'));
  await cluster.join('n2', 'n1');
  expect(cluster.world.nowMs).toBeLessThan(3000);
  await cluster.world.pass(10_000);
  expect((await cluster.failing('n1'))['log']).toBe('none; 2 of 3 expected voters have met');
  await cluster.join('n3', 'n2');
  expect(cluster.voters('n3')).toBe('n1,n2,n3');
  expect(await cluster.world.settle(Promise.all([leader, votersAtWrite]))).toEqual(['n1', 'n1,n2,n3']);
  expect(cluster.warnings.filter((line) => line.includes('second cluster'))).toEqual([]);
});

it('nodes that expect different numbers wait for the higher one', async () => {
  const cluster = new SimulatedCluster('n1', 'n2', 'n3', 'n4');
  for (const name of ['n1', 'n2', 'n3', 'n4'])
    await cluster.start(name, { voters: { expect: name === 'n1' ? 5 : 3 }, join: cluster.seeds('n1') });
  await cluster.world.pass(10_000);
  expect((await cluster.failing('n2'))['log']).toBe('none; 1 of 5 expected voters have met');
});

it('spares replace two voters in turn, in the main group, the shard and the control store', async () => {
  const cluster = await formed(5);
  const { world } = cluster;
  await world.settle(
    cluster.at('n2').transactions.run((tx) => tx.query('SET bolts 7', { participant: 'stock' })),
  );
  const { fencingToken } = await world.settle(cluster.at('n1').locks.acquire('job'));
  expect(await world.settle(cluster.at('n5').leadership.waitForLeader())).toBe('n1');
  for (const [victim, after] of [
    ['n1', 'n2,n3,n4'],
    ['n2', 'n3,n4,n5'],
  ] as const) {
    world.crash(victim);
    await cluster.until(`${victim} is replaced`, () => cluster.voters('n3') === after);
  }
  // Immediately: every group must be fault tolerant again when the main group reports the replacement.
  world.crash('n3');
  expect(await cluster.query('n5', 'GET key')).toBe(1);
  expect((await world.settle(cluster.at('n5').read('GET bolts', { group: 3 }))).rows).toEqual([[7]]);
  expect((await world.settle(cluster.at('n5').locks.acquire('job'))).fencingToken).toBeGreaterThan(
    fencingToken,
  );

  // A replaced voter returns as a spare, although no voter that it knows is left to tell it.
  await cluster.start('n1');
  await cluster.join('n1', 'n4');
  await cluster.until('n1 replaces n3', () => cluster.voters('n4') === 'n1,n4,n5');
  expect(await cluster.query('n1', 'GET key')).toBe(1);
});

it('a voter stays if it returns in time, if there is no spare, and if the only spare was not started with `expect`', async () => {
  const cluster = await formed(4);
  cluster.world.crash('n3');
  await cluster.world.pass(4000);
  await cluster.start('n3');
  await cluster.world.pass(15_000);
  expect(cluster.voters('n1')).toBe('n1,n2,n3');
  await cluster.start('n4', { voters: [] });
  cluster.world.crash('n3');
  await cluster.world.pass(20_000);
  expect(cluster.voters('n1')).toBe('n1,n2,n3');
});

it('new nodes do not bootstrap over the last voter of a cluster that has lost its majority', async () => {
  const cluster = await formed(3);
  for (const name of ['n1', 'n2']) cluster.wipe(name);
  for (const name of ['n4', 'n5', 'n6']) await cluster.start(name, { voters, join: cluster.seeds('n3') });
  await cluster.world.pass(20_000);
  expect(['n3', 'n4', 'n5', 'n6'].map((name) => cluster.voters(name))).toEqual(['n1,n2,n3', '', '', '']);
});

it('voters are spread over a datacenter that joins later, and then stay', async () => {
  const cluster = await formed(5, (name) => ({ datacenter: { n4: 'south', n5: 'west' }[name] ?? 'north' }));
  await cluster.until('each datacenter has a voter', () => cluster.voters('n1') === 'n1,n4,n5');
  // That configuration is announced once it is committed.
  await cluster.world.pass(500);
  const changes: unknown[] = [];
  cluster.at('n1').onEvent((event) => event.type === 'RosterChanged' && changes.push(event));
  await cluster.world.pass(25_000);
  expect(changes).toEqual([]);
});

it('addNode swaps a node in, and a removed node is not promoted again', async () => {
  const cluster = await formed(4);
  const { world } = cluster;
  await world.settle(cluster.at('n2').addNode({ id: 'n4' }));
  await cluster.until('there are three voters again', () => /^n1,n[23],n4$/.test(cluster.voters('n1')));
  await world.settle(cluster.at('n1').removeNode('n4'));
  await cluster.until('the former voter is promoted', () => cluster.voters('n1') === 'n1,n2,n3');
  await world.settle(cluster.at('n1').removeNode('n3'));
  await world.pass(15_000);
  expect(cluster.voters('n1')).toBe('n1,n2');
  expect((await cluster.failing('n1'))['copies']).toContain('2 of 3 expected voters');
});

it('a node that bootstraps alone accepts writes immediately, stays the only voter of two nodes, and grows to three', async () => {
  const cluster = await formed(2, () => ({ bootstrap: 'alone' }));
  await cluster.world.pass(5000);
  expect(cluster.voters('n1')).toBe('n1');
  await cluster.start('n3', { voters, bootstrap: 'alone' });
  await cluster.join('n3', 'n2');
  expect(cluster.voters('n3')).toBe('n1,n2,n3');
  cluster.world.crash('n1');
  expect(await cluster.query('n3', 'GET key')).toBe(1);
  expect((await cluster.world.settle(cluster.at('n3').locks.acquire('job'))).isHeld()).toBe(true);
});
