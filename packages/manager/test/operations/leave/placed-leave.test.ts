// Whole nodes with shards. An orchestrator stops hosts gracefully, and discards their disks.
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { NodeCatalogue } from '../../../src/replication/catalogue/node-catalogue.ts';
import { PlacedCluster } from '../../placed-cluster.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const config = { voters: { expect: 3 }, leaveQuorumWaitMs: 60_000 };

async function grownTo(hosts: number, leaveQuorumWaitMs = config.leaveQuorumWaitMs): Promise<PlacedCluster> {
  const cluster = await PlacedCluster.started(3, { count: 4, replicas: 3 }, { ...config, leaveQuorumWaitMs });
  for (const group of cluster.groups) await cluster.queryShard('n1', group, `SET x ${group}`);
  const added = cluster.world.nodes.slice(3, hosts);
  for (const id of added) await cluster.start(id, { ...config, join: cluster.seeds('n1') });
  await cluster.untilReady(...added);
  await cluster.world.pass(12_000);
  return cluster;
}

async function discard(cluster: SimulatedCluster, ...names: readonly string[]): Promise<void> {
  const stop = async (name: string): Promise<void> => {
    await cluster.at(name).leave();
    await cluster.at(name).stop();
  };
  await cluster.world.settle(Promise.all(names.map(stop)), 120_000);
  for (const name of names) {
    cluster.world.crash(name);
    cluster.wipe(name);
  }
}

async function expectIntact(cluster: PlacedCluster, name: string): Promise<void> {
  for (const group of cluster.groups) expect(await cluster.queryShard(name, group, 'GET x')).toBe(group);
  expect(cluster.warnings.filter((line) => line.includes('keep the disk'))).toEqual([]);
}

it('an instance refresh loses no shard', async () => {
  const cluster = await grownTo(3);
  for (const [old, next] of [
    ['n1', 'n4'],
    ['n2', 'n5'],
    ['n3', 'n6'],
  ] as const) {
    await cluster.start(next, { ...config, join: cluster.seeds(old) });
    await cluster.untilReady(next);
    await discard(cluster, old);
  }
  await expectIntact(cluster, 'n4');
});

it('three of six hosts that are stopped concurrently hand over their shards', async () => {
  const cluster = await grownTo(6);
  await discard(cluster, 'n4', 'n5', 'n6');
  await expectIntact(cluster, 'n1');
});

it('a blocked leave also replaces a host that has crashed', async () => {
  const cluster = await grownTo(5);
  cluster.world.crash('n5');
  await cluster.world.pass(1000);
  await discard(cluster, 'n4');
  await discard(cluster, 'n3');
  await expectIntact(cluster, 'n1');
});

it('a host waits for a slow election, but not for voters that are down', async () => {
  const cluster = await PlacedCluster.started(3, { count: 1, replicas: 3 }, config);
  const accepts = vi.spyOn(NodeCatalogue.prototype, 'acceptsRaftFrom').mockReturnValue(false);
  onTestFinished(() => accepts.mockRestore());
  await cluster.until('no leader is known', () => cluster.at('n3').leadership.status().leaderId === null);
  const left = cluster.at('n3').leave();
  await cluster.world.pass(5000);
  expect(cluster.at('n3').state).toBe('running.member');
  for (const id of ['n1', 'n2']) cluster.world.crash(id);
  expect((await cluster.outcome(left)).tookMs).toBeLessThan(config.leaveQuorumWaitMs / 2);
});

it('a rolling restart moves no replica', async () => {
  const cluster = await grownTo(4);
  cluster.infos.length = 0;
  for (const id of ['n1', 'n2', 'n3', 'n4']) {
    await cluster.leave(id);
    await cluster.world.pass(12_000);
    await cluster.start(id, { ...config, join: cluster.seeds('n1', 'n2') });
    await cluster.untilReady(id);
  }
  expect(cluster.infos.filter((line) => line.includes('moving a replica'))).toEqual([]);
});

it('a host whose wait ends first names the shards at risk', async () => {
  const cluster = await grownTo(3, 8000);
  const warnings: unknown[] = [];
  cluster.onLog = (name, message, fields) =>
    message.includes('keep the disk') && warnings.push([name, fields]);
  await discard(cluster, 'n3');
  await discard(cluster, 'n2');
  expect(warnings).toEqual([['n2', { shards: ['shard-3', 'shard-4', 'shard-5', 'shard-6'] }]]);
});

it('an array of shards survives an instance refresh, and is named when no spare is left', async () => {
  const cluster = new SimulatedCluster('n1', 'n2', 'n3', 'n4', 'n5');
  const warnings: unknown[] = [];
  cluster.onLog = (name, message, fields) =>
    message.includes('keep the disk') && warnings.push([name, fields]);
  const settings = { ...config, leaveQuorumWaitMs: 20_000, join: cluster.seeds('n1', 'n2', 'n3') };
  await cluster.startAll(['n1', 'n2', 'n3'], settings);
  await cluster.untilReady('n1', 'n2', 'n3');
  await cluster.world.settle(cluster.at('n1').query('SET x 7', { group: 3 }));
  await cluster.startAll(['n4', 'n5'], settings);
  await cluster.untilReady('n4', 'n5');
  for (const old of ['n1', 'n2', 'n3']) await discard(cluster, old);
  const read = cluster.at('n4').query('GET x', { group: 3, consistency: 'linearizable' });
  expect([(await cluster.world.settle(read)).rows, warnings]).toEqual([[[7]], []]);
  await discard(cluster, 'n4');
  expect(warnings).toEqual([['n4', { shards: ['stock'] }]]);
});

describe('without leaveQuorumWaitMs', () => {
  const defaults = { voters: { expect: 3 } };

  async function started(hosts: number, replicas: 3 | 'all'): Promise<PlacedCluster> {
    const cluster = await PlacedCluster.started(hosts, { count: 2, replicas }, defaults);
    for (const group of cluster.groups) await cluster.queryShard('n1', group, `SET x ${group}`);
    await cluster.world.pass(12_000);
    return cluster;
  }

  /** @returns how long the slowest of the concurrent leaves has taken. */
  async function timed(cluster: SimulatedCluster, ...names: readonly string[]): Promise<number> {
    const beganMs = cluster.world.nowMs;
    await discard(cluster, ...names);
    return cluster.world.nowMs - beganMs;
  }

  it.each([3, 'all'] as const)('an instance refresh loses no shard with replicas: %s', async (replicas) => {
    const cluster = await started(3, replicas);
    for (const [old, next] of [
      ['n1', 'n4'],
      ['n2', 'n5'],
      ['n3', 'n6'],
    ] as const) {
      await cluster.start(next, { ...defaults, join: cluster.seeds(old) });
      await cluster.untilReady(next);
      await discard(cluster, old);
    }
    await expectIntact(cluster, 'n4');
  });

  it('two voters that are stopped concurrently keep the quorum if there are spares', async () => {
    const cluster = await started(5, 'all');
    const voters = cluster.voters('n1').split(',');
    await discard(cluster, ...voters.slice(0, 2));
    await expectIntact(cluster, voters[2] as string);
  });

  it.each([
    [3, 3],
    [3, 'all'],
    [5, 'all'],
    [5, 3],
  ] as const)('%i nodes with replicas: %s stop in turn within seconds', async (hosts, replicas) => {
    const cluster = await started(hosts, replicas);
    for (const name of cluster.world.nodes.slice(0, hosts))
      expect(await timed(cluster, name)).toBeLessThan(8000);
  });

  it.each([3, 'all'] as const)('five nodes with replicas: %s stop together', async (replicas) => {
    const cluster = await started(5, replicas);
    expect(await timed(cluster, ...cluster.world.nodes.slice(0, 5))).toBeLessThan(8000);
  });
});

it('a node hands over its sessions while it waits for a permit', async () => {
  const cluster = new SimulatedCluster('n1', 'n2', 'n3', 'n4');
  await cluster.startAll(['n1', 'n2', 'n3', 'n4'], { voters: { expect: 3 } });
  await cluster.untilReady('n1', 'n2', 'n3', 'n4');
  const [crashed = '', leaving = '', staying = ''] = cluster.voters('n1').split(',');
  for (const name of [leaving, staying])
    cluster.at(name).sessions.serve(() => ({ handle: (request) => request }));
  await cluster.world.pass(15_000);
  const { sessions } = cluster.at(staying);
  await cluster.world.settle(sessions.call('cart', new Uint8Array(1)));
  await cluster.world.settle(sessions.migrate('cart', leaving));
  cluster.world.crash(crashed);
  await cluster.world.pass(2000);
  void cluster.at(leaving).leave();
  await cluster.world.pass(10_000);
  expect(cluster.at(leaving).state).toBe('running.member');
  expect(await cluster.world.settle(sessions.get('cart'))).toMatchObject({ ownerId: staying });
});
