// A cluster with data is never replaced by an empty one: whole nodes in virtual time.
import { expect, it } from 'vitest';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';
import { withoutGrowth } from '../../without-growth.ts';

/** `a` is the only voter and has `key`. `x` and `y` have joined it. */
async function withGateways(config: ManagerConfigInput = {}): Promise<SimulatedCluster> {
  withoutGrowth();
  const cluster = new SimulatedCluster('a', 'x', 'y');
  await cluster.start('a', {});
  expect(await cluster.query('a', 'SET key 1')).toBe('ok');
  for (const name of ['x', 'y']) await cluster.start(name, { join: cluster.seeds('a'), ...config });
  await cluster.untilReady('x', 'y');
  await cluster.world.pass(2000);
  return cluster;
}

it('the other nodes wait for a voter whose log has failed, also after it has left', async () => {
  const cluster = await withGateways();
  const { world } = cluster;
  world.perform({ type: 'diskFailing', node: 'a', rate: 1 });
  expect(await cluster.query('x', 'SET key 2', 2000)).not.toBe('ok');
  await world.pass(12_000);
  expect(await cluster.query('y', 'SET key 3', 2000)).not.toBe('ok');
  expect(await cluster.isReady('y')).toBe(false);
  await cluster.leave('a');
  await world.pass(12_000);
  expect(await cluster.query('y', 'SET key 3', 2000)).not.toBe('ok');
  world.perform({ type: 'diskFailing', node: 'a', rate: 0 });
  await cluster.start('a');
  await cluster.untilReady('a', 'y');
  expect([1, 2]).toContain(await cluster.query('y', 'GET key'));
});

it.each(['auto', 'never'] as const)(
  'gateways with bootstrap %s do not let the only voter start over with an empty disk, until it is removed',
  async (bootstrap) => {
    const cluster = await withGateways({ bootstrap });
    cluster.wipe('a');
    await cluster.start('a', { join: cluster.seeds('x') });
    await cluster.world.pass(15_000);
    for (const name of ['a', 'x']) {
      expect(await cluster.query(name, 'SET key 2', 1000)).not.toBe('ok');
      expect((await cluster.failing(name))['log']).toContain('waiting for a,');
    }
    expect(await cluster.outcome(cluster.at('a').removeNode('a'))).toMatchObject({ code: 'ok' });
    await cluster.untilReady('a', 'x');
    expect([await cluster.query('x', 'GET key'), await cluster.query('x', 'SET key 2')]).toEqual([
      null,
      'ok',
    ]);
  },
);

it('a wiped voter without `join` does not serve the gateways that find it from an empty log', async () => {
  const cluster = await withGateways();
  cluster.wipe('a');
  await cluster.start('a');
  await cluster.world.pass(20_000);
  expect(await cluster.query('x', 'SET key 2', 2000)).not.toBe('ok');
});

/** All voters stop, and the gateway `x` restarts. `a` and `b` return with empty disks, and must not start over. */
async function withWipedVoters(voters: string[]): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(...voters, 'new', 'x');
  await cluster.startAll([...voters, 'x'], { voters });
  expect(await cluster.query('a', 'SET key 1')).toBe('ok');
  await cluster.world.pass(2000);
  for (const name of voters) cluster.world.crash(name);
  await cluster.start('x');
  // This gateway remembers nothing.
  await cluster.start('new', { voters, join: cluster.seeds('x') });
  for (const name of voters.slice(0, 2)) {
    cluster.wipe(name);
    await cluster.start(name);
  }
  await cluster.world.pass(10_000);
  await cluster.start('a');
  await cluster.world.pass(10_000);
  for (const name of ['a', 'x']) expect(await cluster.query(name, 'SET key 2', 2000)).not.toBe('ok');
  expect((await cluster.failing('a'))['log']).toContain(`waiting for ${voters.at(-1)},`);
  return cluster;
}

it.each([
  [['a'], 'a'],
  [['a'], 'x'],
  [['a', 'b', 'c'], 'a'],
  [['a', 'b', 'c'], 'x'],
])('wiped voters of the list %j start over only after removeNode at %s', async (voters, at) => {
  const cluster = await withWipedVoters(voters);
  expect(await cluster.outcome(cluster.at(at).removeNode(voters.at(-1)!))).toMatchObject({ code: 'ok' });
  await cluster.untilReady('a', 'x');
  expect([await cluster.query('x', 'GET key'), await cluster.query('x', 'SET key 2')]).toEqual([null, 'ok']);
});

it('wiped voters of a list keep waiting after the gateway has stopped, and the last voter advises recovery', async () => {
  const cluster = await withWipedVoters(['a', 'b', 'c']);
  cluster.world.crash('x');
  await cluster.world.pass(30_000);
  expect(await cluster.query('a', 'SET key 2', 2000)).not.toBe('ok');
  await cluster.start('c');
  await cluster.world.pass(20_000);
  expect((await cluster.failing('c'))['quorum']).toContain('cluster recover');
  expect(await cluster.query('a', 'SET key 2', 2000)).not.toBe('ok');
});

it('the wiped first voter of a grown cluster names `join` before a restore', async () => {
  const cluster = new SimulatedCluster('a');
  await cluster.startAll(['a'], { voters: ['a'], bootstrap: 'never' });
  await cluster.world.pass(5000);
  expect((await cluster.failing('a'))['quorum']).toMatch(/^no other node found.*`join`.*`cluster restore`/);
});

it('listed voters that have no log and never bootstrap name the way out', async () => {
  const voters = ['a', 'b', 'c'];
  const cluster = new SimulatedCluster(...voters);
  await cluster.startAll(voters, { voters, bootstrap: 'never' });
  await cluster.world.pass(5000);
  expect((await cluster.failing('a'))['quorum']).toMatch(
    /none of them has a replica.*`cluster restore`.*empty data directories/,
  );
  for (const name of voters) {
    cluster.world.crash(name);
    cluster.wipe(name);
  }
  await cluster.startAll(voters, { voters });
  expect(await cluster.query('a', 'SET key 1')).toBe('ok');
});

it('wiped voters of a list wait for a voter that has failed so recently that gossip still shows it', async () => {
  const voters = ['a', 'b', 'c'];
  const cluster = new SimulatedCluster(...voters, 'x');
  await cluster.startAll([...voters, 'x'], { voters });
  expect(await cluster.query('a', 'SET key 1')).toBe('ok');
  await cluster.world.pass(2000);
  for (const name of voters) cluster.world.crash(name);
  for (const name of ['a', 'b']) {
    cluster.wipe(name);
    await cluster.start(name);
  }
  await cluster.world.pass(30_000);
  expect(await cluster.query('a', 'SET key 2', 2000)).not.toBe('ok');
  expect((await cluster.failing('a'))['log']).toContain('waiting for c,');
  await cluster.world.settle(cluster.at('a').removeNode('c'));
  expect(await cluster.query('a', 'SET key 2')).toBe('ok');
});
