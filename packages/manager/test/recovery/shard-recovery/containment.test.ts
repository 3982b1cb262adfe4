// An entry that ends the process, or never ends, stops only its own shard.
import { expect, it } from 'vitest';
import { BadEntryCluster } from './bad-entry.ts';

const nodes = ['n1', 'n2', 'n3'];

it('fails only the replicas of a crashing entry, after three exits each, also across restarts', async () => {
  const bad = await BadEntryCluster.started();
  const { cluster } = bad;
  bad.send();
  await bad.supervise(15_000);
  expect(cluster.warnings.join()).toMatch(/ended while it applied entry \d+ of shard-3/);
  for (const name of nodes) await cluster.start(name);
  await bad.supervise(10_000);
  for (const name of nodes) expect(bad.exits.filter((one) => one === name).length).toBeLessThanOrEqual(3);
  for (const name of nodes) expect(await cluster.isReady(name)).toBe(true);
  for (const group of [0, 4]) {
    await cluster.queryShard('n2', group, 'ADD b 2');
    expect(await cluster.queryShard('n3', group, 'GET b')).toBe(2);
  }
  expect(await cluster.queryShard('n1', 3, 'GET a', 2000)).toMatch(/^MANAGER_/);
});

it('only logs an entry of the main group', async () => {
  const bad = await BadEntryCluster.started();
  bad.effect = (name) => (name === 'n2' && bad.exits.length < 4 ? 'crash' : 'none');
  bad.send(0);
  await bad.supervise(15_000);
  expect(bad.exits).toHaveLength(4);
  expect(bad.cluster.warnings.join()).toContain(`--skip-entry 0:${bad.blamed}`);
  expect(await bad.cluster.isReady('n2')).toBe(true);
});

it('holds no replica of the main group after a start that ended before it opened', async () => {
  const bad = await BadEntryCluster.started();
  const { world } = bad.cluster;
  bad.effect = (name) => (name === 'n2' ? 'hang' : 'none');
  bad.send(0);
  await bad.supervise(1000);
  world.crash('n2');
  const holds = [{ group: 0, index: bad.index, log: null, reason: 'crashed' }];
  const state = { isRunning: false, restarts: [], markers: [], holds };
  world.diskOf('n2').writeFile('_cluster.apply', new TextEncoder().encode(JSON.stringify(state)));
  bad.effect = () => 'none';
  world.restart('n2');
  await world.settle(bad.cluster.at('n2').start());
  await bad.supervise(2000);
  expect(bad.cluster.databaseOf('n2', 0).values.get('bad')).toBe(1);
});

it('blames no entry for kills with progress between them', async () => {
  const bad = await BadEntryCluster.started();
  for (let round = 0; round < 3; round++) {
    bad.effect = () => 'none';
    await bad.supervise(3000);
    bad.effect = (name) => (name === 'n2' && bad.exits.length < 2 * round + 2 ? 'crash' : 'none');
    bad.send();
    await bad.supervise(6000);
  }
  expect(bad.exits).toHaveLength(6);
  expect(bad.blamed).toBeNaN();
  expect(bad.cluster.databaseOf('n2', 3).values.get('bad')).toBe(3);
});

it('keeps the nodes ready while a shard is stuck on all replicas, but not on one', async () => {
  const bad = await BadEntryCluster.started();
  const { cluster } = bad;
  bad.effect = (name) => (name === 'n2' ? 'hang' : 'none');
  bad.send();
  await cluster.until('n2 is unready', async () => !(await cluster.isReady('n2')));
  await bad.supervise(10_000);
  expect(await cluster.isReady('n2')).toBe(false);
  bad.effect = () => 'hang';
  bad.send();
  await cluster.untilReady('n2');
  for (const name of nodes) {
    await cluster.start(name);
    await cluster.untilReady(...nodes);
  }
  expect((await cluster.failing('n1'))['database']).toContain('no replica of shard 3 gets past an entry');
});
