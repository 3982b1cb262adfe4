// Nodes return with other disks, roles or peers than they had: whole nodes in virtual time.
import { expect, it } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = ['n1', 'n2', 'n3'];
const successors = ['m1', 'm2', 'm3'];
const voters = { expect: 3, replaceAfterMs: 5000 };

async function formed(): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(...names, ...successors, 'gateway');
  await cluster.startAll(names, { voters });
  expect(await cluster.query('n1', 'SET key 1')).toBe('ok');
  await cluster.untilReady(...names);
  return cluster;
}

async function startSpare(cluster: SimulatedCluster, name: string): Promise<void> {
  await cluster.start(name, { voters, bootstrap: 'never', join: cluster.seeds(...names, ...successors) });
  await cluster.untilReady(name);
}

/** These nodes become the voters, and the data survives the loss of the last one. */
async function expectVoters(cluster: SimulatedCluster, ...expected: string[]): Promise<void> {
  const at = expected[0]!;
  await cluster.until(
    `the voters are ${expected.join()}`,
    () =>
      cluster.voters(at).split(',').toSorted().join() === expected.toSorted().join() &&
      cluster.at(at).survives().nodes === 1,
  );
  cluster.world.crash(expected.at(-1)!);
  expect(await cluster.query(at, 'GET key')).toBe(1);
  expect(await cluster.query(at, 'SET other 2')).toBe('ok');
}

const othersThan = (name: string): string[] => names.filter((other) => other !== name);

it.each(names)('%s is readmitted with an empty disk while the cluster is idle', async (name) => {
  const cluster = await formed();
  await cluster.world.pass(30_000);
  cluster.world.crash(name);
  cluster.wipe(name);
  await startSpare(cluster, name);
  await expectVoters(cluster, name, ...othersThan(name));
});

it.each(['its old', 'an empty'])('a removed leader returns under its ID with %s disk', async (disk) => {
  const cluster = await formed();
  const leader = cluster.at('n1').leadership.status().leaderId!;
  await cluster.world.settle(cluster.at(leader).removeNode(leader));
  await cluster.leave(leader);
  if (disk === 'an empty') cluster.wipe(leader);
  await startSpare(cluster, leader);
  await expectVoters(cluster, leader, ...othersThan(leader));
});

it.each(['its old', 'an empty'])(
  'three voters remain if one restarts with the settings of a gateway and %s disk',
  async (disk) => {
    const cluster = await formed();
    await startSpare(cluster, 'm1');
    cluster.world.crash('n3');
    if (disk === 'an empty') cluster.wipe('n3');
    await cluster.start('n3', { voters: ['n1', 'n2'], join: cluster.seeds('n1') });
    await cluster.world.pass(30_000);
    await expectVoters(cluster, 'n1', disk === 'an empty' ? 'm1' : 'n3', 'n2');
  },
);

it('a replaced voter that returns causes no leader election', async () => {
  const cluster = await formed();
  await startSpare(cluster, 'm1');
  cluster.world.crash('n3');
  await cluster.until('n3 is replaced', () => !cluster.voters('n1').includes('n3'));
  const { term } = cluster.at('n1').leadership.status();
  await startSpare(cluster, 'n3');
  await cluster.world.pass(10_000);
  expect(cluster.at('n1').leadership.status().term).toBe(term);
});

it('a dead voter can be removed after a restart of the others has dropped it from gossip', async () => {
  const cluster = await formed();
  cluster.world.crash('n3');
  for (const name of ['n1', 'n2']) cluster.world.crash(name);
  for (const name of ['n1', 'n2']) await cluster.start(name);
  await cluster.untilReady('n1', 'n2');
  await cluster.world.settle(cluster.at('n1').removeNode('n3'));
  await cluster.world.pass(1000);
  expect(cluster.voters('n1')).toBe('n1,n2');
});

it('a gateway outlives all the voters in its list, and names their successors after a restart', async () => {
  const cluster = await formed();
  await cluster.start('gateway', { voters: names, join: cluster.seeds(...names, ...successors) });
  await cluster.untilReady('gateway');
  for (const [at, name] of names.entries()) {
    await startSpare(cluster, successors[at]!);
    await cluster.world.settle(cluster.at(successors[at]!).removeNode(name));
    await cluster.leave(name);
  }
  expect(await cluster.query('gateway', 'GET key')).toBe(1);
  await cluster.start('gateway');
  await cluster.world.pass(5000);
  expect((await cluster.failing('gateway'))['quorum']).toMatch(/the voters m\d, m\d, m\d: update `voters`/);
});

it('a gateway whose listed voter still runs after its removal names the successor', async () => {
  const cluster = new SimulatedCluster('n1', 'n2', 'gateway');
  const join = cluster.seeds('n1');
  await cluster.start('n1', { voters: ['n1'] });
  await cluster.start('n2', { voters: [], join });
  await cluster.world.settle(cluster.at('n1').addNode({ id: 'n2' }));
  await cluster.world.settle(cluster.at('n1').removeNode('n1'));
  await cluster.world.pass(2000);
  await cluster.start('gateway', { voters: ['n1'], join });
  await cluster.world.pass(5000);
  expect((await cluster.failing('gateway'))['quorum']).toContain('the voters n2: update `voters`');
});

it('status() at a spare lists a new voter before gossip has announced it', async () => {
  const cluster = await formed();
  for (const name of ['m1', 'm2']) await startSpare(cluster, name);
  await cluster.world.pass(3000);
  const added = cluster.at('n1').addNode({ id: 'm1' });
  while (!names.every((name) => cluster.voters(name).includes('m1'))) await cluster.world.pass(1);
  await cluster.world.pass(20);
  expect(cluster.voters('m2')).not.toContain('m1');
  const { nodes } = await cluster.world.settle(cluster.at('m2').status());
  expect(nodes.flatMap(({ id, votes }) => (votes ? id : []))).toEqual(['m1', ...names]);
  await cluster.world.settle(added);
});
