// addNode() says beforehand which voter the autopilot will remove.
import { expect, it } from 'vitest';
import { PlacedCluster } from '../../placed-cluster.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = ['n1', 'n2', 'n3', 'n4'];

function warningsOf(cluster: SimulatedCluster): string[] {
  const warnings: string[] = [];
  cluster.onLog = (_, message, fields) => {
    if (message.startsWith('addNode')) warnings.push((fields as { readonly warning: string }).warning);
  };
  return warnings;
}

/** Three voters, and the spare n4. */
async function formed(datacenters: readonly string[] = []): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(...names);
  cluster.hasShard = false;
  for (const [at, name] of names.entries()) {
    const datacenter = datacenters[at];
    await cluster.start(name, {
      voters: { expect: 3 },
      join: cluster.seeds(...names),
      ...(datacenter && { datacenter }),
    });
    if (name === 'n3') await cluster.untilReady('n1', 'n2', 'n3');
  }
  await cluster.untilReady('n4');
  return cluster;
}

it.each([
  ['a voter', 'n1', []],
  ['the spare', 'n4', []],
  ['a voter, with datacenters', 'n2', ['a', 'b', 'c', 'c']],
])('called on %s, it names the voter that then loses its replica', async (_, caller, datacenters) => {
  const cluster = await formed(datacenters);
  const warnings = warningsOf(cluster);
  await cluster.world.settle(cluster.at(caller).addNode({ id: 'n4' }));
  expect(cluster.voters('n1')).toBe('n1,n2,n3,n4');
  await cluster.world.pass(15_000);
  const removed = names.filter((name) => cluster.voters(name) === '');
  expect(removed).toHaveLength(1);
  expect(warnings).toEqual([
    expect.stringContaining(`probably ${removed[0]}, after about 10 s. That node becomes a spare`),
  ]);
});

it('names a voter that is down', async () => {
  const cluster = await formed();
  const warnings = warningsOf(cluster);
  cluster.world.crash('n3');
  await cluster.until('n3 is not alive', () => cluster.at('n1').getAliveMembers().length === 3);
  await cluster.world.settle(cluster.at('n1').addNode({ id: 'n4' }));
  expect(warnings).toEqual([expect.stringContaining('n3, if it stays down')]);
  await cluster.until('n3 is removed', () => cluster.voters('n1') === 'n1,n2,n4', 90_000);
});

it('a learner costs no voter, also if it was first added as a voter', async () => {
  const cluster = await formed();
  const warnings = warningsOf(cluster);
  await cluster.world.settle(cluster.at('n1').addNode({ id: 'n4' }, { voter: false }));
  await cluster.world.pass(15_000);
  expect(warnings).toEqual([]);
  await cluster.world.settle(cluster.at('n1').addNode({ id: 'n4' }));
  await cluster.world.settle(cluster.at('n1').addNode({ id: 'n4' }, { voter: false }));
  await cluster.world.pass(15_000);
  expect(warnings).toHaveLength(1);
  expect(cluster.voters('n4')).toBe('n1,n2,n3');
});

it('with placed shards, the voter keeps its replicas', async () => {
  const cluster = await PlacedCluster.started(4, { count: 1, replicas: 3 }, { voters: { expect: 3 } });
  const warnings = warningsOf(cluster);
  const id = names.find((name) => !cluster.voters('n1').includes(name)) ?? '';
  await cluster.world.settle(cluster.at(id).addNode({ id }));
  await cluster.world.pass(15_000);
  const demoted = names.filter((name) => !cluster.voters(id).includes(name));
  expect(warnings).toEqual([
    expect.stringContaining(`probably ${demoted.join()}, after about 10 s. That node becomes a learner`),
  ]);
});
