// The fault tolerance and the advice of `status()` are true: whole nodes in virtual time.
import { expect, it } from 'vitest';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import type { Survival } from '../../../src/operations/health/survival.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = ['n1', 'n2', 'n3'];
const automatic = { voters: { expect: 3 } };

async function formed(config: ManagerConfigInput = automatic): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(...names, 'n4', 'n5');
  await cluster.startAll(names, config);
  expect(await cluster.query('n1', 'SET key 1')).toBe('ok');
  await cluster.world.settle(cluster.at('n1').locks.acquire('first'));
  await cluster.world.pass(3000);
  return cluster;
}

const survivalAt = async (cluster: SimulatedCluster, name: string): Promise<Survival | undefined> =>
  (await cluster.world.settle(cluster.at(name).status())).survives;

const untilTolerant = (cluster: SimulatedCluster): Promise<void> =>
  cluster.until('one failure is tolerated', () =>
    names.every((name) => cluster.at(name).survives().nodes === 1),
  );

async function restartWithout(
  cluster: SimulatedCluster,
  directory: string,
  on: readonly string[],
): Promise<void> {
  for (const name of names) cluster.world.crash(name);
  for (const name of on) cluster.removeDirectory(name, directory);
  for (const name of names) await cluster.start(name);
}

it('a one-way partition between idle followers costs the tolerance, and every node names its direction', async () => {
  const cluster = await formed({ ...automatic, messaging: { idleCloseMs: 6000 } });
  await cluster.world.pass(20_000);
  const [from = '', to = ''] = names.filter((name) => !cluster.at(name).leadership.isLeader);
  cluster.world.cut(from, to);
  await cluster.world.pass(25_000);
  for (const name of names)
    expect(await survivalAt(cluster, name)).toMatchObject({
      nodes: 0,
      advice: expect.stringContaining(`from ${from} to ${to} are lost`),
    });
  cluster.world.heal();
  await untilTolerant(cluster);
});

it('a voter that receives nothing is told apart from one that has crashed', async () => {
  const cluster = await formed();
  for (const from of ['n1', 'n3']) cluster.world.cut(from, 'n2');
  await cluster.world.pass(30_000);
  expect(cluster.at('n1').survives().advice).toMatch(/^Packets from n1 to n2 are lost, but those from n2/);
  cluster.world.heal();
  await untilTolerant(cluster);
  cluster.world.crash('n2');
  await cluster.world.pass(7000);
  expect(cluster.at('n1').survives().advice).toMatch(/^No packets from n2 reach n1\..* restart /);
});

it.each([
  ['records', automatic],
  ['coordinator', { voters: names, quorum: {} }],
])('when a majority has lost `%s`, every node advises a reset, which works', async (directory, config) => {
  const cluster = await formed(config);
  await restartWithout(cluster, directory, ['n1', 'n2']);
  await cluster.world.pass(10_000);
  const advice = new RegExp(`on n1, n2 are empty.*delete the directory \`${directory}\``);
  for (const name of names) expect(cluster.at(name).survives().advice).toMatch(advice);
  expect((await cluster.failing('n3'))['records']).toMatch(advice);
  await restartWithout(cluster, directory, names);
  expect((await cluster.outcome(cluster.at('n1').locks.acquire('job', { timeoutMs: 30_000 }))).code).toBe(
    'ok',
  );
  await untilTolerant(cluster);
  await cluster.untilReady(...names);
});

it('when a majority has lost a shard, every node advises `cluster recover`', async () => {
  const cluster = await formed();
  await restartWithout(cluster, 'shards', ['n1', 'n2']);
  await cluster.world.pass(10_000);
  for (const name of names)
    expect(cluster.at(name).survives().advice).toMatch(/shard 3 on n1, n2 .*`cluster recover`/);
});

it.each([[[]], [['n1']], [names]])(
  'no reset is advised at any moment of a restart without `records` on %j',
  async (on) => {
    const cluster = await formed();
    cluster.setLinks(40);
    await restartWithout(cluster, 'records', on);
    const lock = cluster.at('n2').locks.acquire('job', { timeoutMs: 30_000 });
    for (
      const endMs = cluster.world.nowMs + 12_000;
      cluster.world.nowMs < endMs;
      await cluster.world.pass(20)
    )
      for (const name of names) expect(cluster.at(name).survives().advice ?? '').not.toContain('is lost');
    expect((await cluster.outcome(lock)).code).toBe('ok');
  },
);

it('a spare is told apart from a gateway, and from a removed node', async () => {
  const cluster = await formed();
  await cluster.start('n4', { ...automatic, join: cluster.seeds('n1') });
  await cluster.start('n5', { voters: names, join: cluster.seeds('n1') });
  await cluster.untilReady('n4', 'n5');
  await cluster.world.pass(3000);
  const sparesAt = async (name: string): Promise<readonly string[]> =>
    (await cluster.world.settle(cluster.at(name).status())).nodes.flatMap(({ id, isSpare }) =>
      isSpare ? id : [],
    );
  for (const name of ['n1', 'n4', 'n5']) expect(await sparesAt(name)).toEqual(['n4']);
  await cluster.world.settle(cluster.at('n1').removeNode('n3'));
  await cluster.world.pass(3000);
  for (const name of ['n1', 'n3']) expect(await sparesAt(name)).toEqual([]);
});

it('the advice of a fenced node keeps its data', async () => {
  const cluster = await formed();
  await cluster.start('n4', { ...automatic, bootstrap: 'alone' });
  expect(await cluster.query('n4', 'SET key 2')).toBe('ok');
  await cluster.outcome(cluster.at('n4').joinCluster(cluster.seeds(...names)));
  await cluster.world.pass(8000);
  expect((await cluster.failing('n4'))['strangers']).toMatch(
    /fenced.*stop all nodes of the other side, and only then/,
  );
  for (const name of names) cluster.world.crash(name);
  for (const name of names) {
    cluster.wipe(name);
    await cluster.start(name, { ...automatic, bootstrap: 'never', join: cluster.seeds('n4') });
    await cluster.world.pass(3000);
  }
  await untilTolerant(cluster);
  expect(await cluster.query('n1', 'GET key')).toBe(2);
});
