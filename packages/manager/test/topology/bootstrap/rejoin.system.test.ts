// Nodes find each other again after graceful restarts: whole nodes in virtual time.
import { expect, it } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = ['n1', 'n2', 'n3'];
const voters = { expect: 3 };

it.each([
  ['`join`', true],
  ['joinCluster()', false],
])('spares that joined by %s find the voters after all of them have restarted', async (_, hasJoin) => {
  const cluster = new SimulatedCluster(...names, 's1', 's2');
  await cluster.startAll(names, { voters });
  await cluster.query('n1', 'SET key 1');
  for (const name of ['s1', 's2']) {
    await cluster.start(name, {
      voters,
      bootstrap: 'never',
      ...(hasJoin && { join: cluster.seeds(...names) }),
    });
    if (!hasJoin) await cluster.join(name, 'n1');
  }
  await cluster.untilReady('s1', 's2');
  for (const name of names) await cluster.leave(name);
  await cluster.world.pass(3000);
  for (const name of names) await cluster.start(name);
  await cluster.until('the spare is ready', () => cluster.isReady('s2'), 15_000);
  expect(await cluster.query('s2', 'GET key')).toBe(1);
});

it('a voter without `join` rejoins after leave(), and a removed one does not', async () => {
  const cluster = new SimulatedCluster(...names, 'n4');
  const all = [...names, 'n4'];
  for (const name of all) await cluster.start(name, { voters: all });
  for (const name of all.slice(1)) await cluster.join(name, 'n1');
  await cluster.query('n1', 'SET key 1');
  await cluster.world.settle(cluster.at('n1').removeNode('n4'));
  await cluster.world.pass(2000);
  for (const name of all.toReversed()) await cluster.leave(name);
  for (const name of all) await cluster.start(name);
  await cluster.untilReady(...names);
  expect(await cluster.query('n3', 'GET key')).toBe(1);
  await cluster.world.pass(6000);
  expect(
    cluster
      .at('n4')
      .getClusterMembers()
      .map(({ id }) => id),
  ).toEqual(['n4']);
});

it.each(['had a failed log', 'was down'])(
  'a voter that was removed while it %s rejoins after leave()',
  async (state) => {
    const all = [...names, 'n4'];
    const cluster = new SimulatedCluster(...all);
    const { world } = cluster;
    for (const name of all) await cluster.start(name, { voters: all });
    for (const name of all.slice(1)) await cluster.join(name, 'n1');
    await cluster.untilReady(...all);
    await world.pass(2000);
    if (state === 'was down') world.crash('n4');
    else world.perform({ type: 'diskFailing', node: 'n4', rate: 1 });
    await cluster.query('n1', 'SET key 1');
    await world.pass(1000);
    world.perform({ type: 'diskFailing', node: 'n4', rate: 0 });
    await world.settle(cluster.at('n1').removeNode('n4'));
    await world.pass(10_000);
    if (state === 'was down') await cluster.start('n4');
    await world.pass(10_000);
    await cluster.leave('n4');
    await cluster.start('n4');
    await cluster.untilReady('n4');
    expect(await cluster.query('n4', 'GET key')).toBe(1);
  },
);

it.each(['down', 'partitioned'])(
  'a learner that was removed while it was %s becomes a gateway, and can be added again',
  async (state) => {
    const cluster = new SimulatedCluster('a', 'x');
    const { world } = cluster;
    const setLink = (type: 'cut' | 'mend') => {
      world.perform({ type, from: 'a', to: 'x' });
      world.perform({ type, from: 'x', to: 'a' });
    };
    await cluster.start('a', { voters: ['a'] });
    await cluster.start('x', { voters: [], join: cluster.seeds('a') });
    await world.settle(cluster.at('a').addNode({ id: 'x' }, { voter: false }));
    await world.pass(3000);
    if (state === 'down') world.crash('x');
    else setLink('cut');
    await world.settle(cluster.at('a').removeNode('x'));
    await cluster.query('a', 'SET key 1');
    await world.pass(5000);
    if (state === 'down') await cluster.start('x');
    else setLink('mend');
    await world.pass(5000);
    await cluster.untilReady('x');
    const { checks } = await cluster.at('x').healthCheck();
    expect(checks.find(({ name }) => name === 'log')?.detail).toBe('gateway to a');
    expect(await cluster.query('x', 'GET key')).toBe(1);
    await world.settle(cluster.at('a').addNode({ id: 'x' }));
    await cluster.until('x votes', () => cluster.voters('x') === 'a,x');
    await cluster.untilReady('x');
  },
);
