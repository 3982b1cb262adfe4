// Operations that users of other sharded databases have reported as stuck, wasteful or destructive.
import { describe, expect, it } from 'vitest';
import { PlacedCluster } from '../../placed-cluster.ts';

const raft = {
  heartbeatMs: 400,
  electionTimeoutMinMs: 1200,
  electionTimeoutMaxMs: 1600,
  snapshotEntries: 8,
  logTailEntries: 1,
};
const replaceAfterMs = 30_000;

/** Each shard holds `a = 1`, and the replicas are spread evenly over the hosts. */
async function started(hosts: number, count: number) {
  const cluster = await PlacedCluster.started(3, { count, replicas: 3, replaceAfterMs }, { raft });
  const { groups, world } = cluster;
  const moves: unknown[] = [];
  cluster.onLog = (_name, message, fields) => {
    if (message === 'moving a replica') moves.push(fields);
  };
  const loadOf = (name: string): number => groups.filter((one) => cluster.hostsOf(one).includes(name)).length;
  const add = (name: string): Promise<void> =>
    cluster.start(name, { raft, voters: { expect: 3 }, join: cluster.seeds('n1', 'n2', 'n3') });
  const untilEven = (names: readonly string[]): Promise<void> =>
    cluster.until('the replicas are spread evenly', () => {
      const loads = names.map(loadOf);
      const isEven = Math.max(...loads) - Math.min(...loads) <= 1;
      return isEven && loads.reduce((sum, load) => sum + load) === 3 * count;
    });
  const expectData = async (name: string, value = 1): Promise<void> => {
    for (const group of groups) expect(await cluster.queryShard(name, group, 'GET a')).toBe(value);
  };
  for (const group of groups) await cluster.queryShard('n1', group, 'ADD a 1');
  const names = world.nodes.slice(0, hosts);
  for (const name of names.slice(3)) await add(name);
  await untilEven(names);
  await cluster.untilReady(...names);
  await world.pass(2000);
  moves.length = 0;
  const remove = (name: string) => cluster.outcome(cluster.at('n1').removeNode(name, { timeoutMs: 120_000 }));
  return { add, cluster, expectData, loadOf, moves, names, remove, untilEven, world };
}

describe('a placed cluster', () => {
  it('does not start a shard empty when two wiped hosts return before the third', async () => {
    const { cluster, expectData, names, world } = await started(3, 1);
    for (const name of names) world.crash(name);
    for (const name of ['n1', 'n2']) cluster.removeDirectory(name, 'shards');
    for (const name of ['n1', 'n2']) cluster.removeDirectory(name, 'shard-3');
    for (const name of ['n1', 'n2']) await cluster.start(name);
    await world.pass(10_000);
    expect(await cluster.queryShard('n1', 3, 'GET a', 3000)).toBe('MANAGER_QUERY_TIMEOUT');
    await cluster.start('n3');
    await world.pass(10_000);
    expect((await cluster.failing('n1'))['records']).toContain('cluster recover --shard 3');
    await world.settle(
      cluster.at('n1').recoverShard(await world.settle(cluster.at('n1').planShardRecovery(3))),
    );
    await expectData('n1');
  });

  it('keeps the replicas of a host that restarts with a full disk', async () => {
    const { cluster, expectData, loadOf, world } = await started(4, 4);
    world.diskOf('n4').full = true;
    await cluster.start('n4').catch(() => undefined);
    await world.pass(10_000);
    expect(loadOf('n4')).toBe(3);
    world.diskOf('n4').full = false;
    await cluster.start('n4');
    await cluster.untilReady('n4');
    await expectData('n4');
  });
});

describe('a placed cluster in operation', { tags: 'night' }, () => {
  it('removes a host that has left and stopped', async () => {
    const { cluster, expectData, remove, untilEven } = await started(4, 2);
    await cluster.leave('n3');
    expect(await remove('n3')).toMatchObject({ code: 'ok' });
    await untilEven(['n1', 'n2', 'n4']);
    await expectData('n1');
  });

  it('drains three of six hosts concurrently', async () => {
    const { cluster, expectData, loadOf, untilEven, world } = await started(6, 4);
    const leavers = ['n2', 'n3', 'n4'];
    await world.settle(
      Promise.all(leavers.map((name) => cluster.at('n1').removeNode(name, { timeoutMs: 120_000 }))),
    );
    expect(leavers.map(loadOf)).toEqual([0, 0, 0]);
    for (const name of leavers) world.crash(name);
    await untilEven(['n1', 'n5', 'n6']);
    await expectData('n5');
  });

  it('drains a host while writes compact the logs faster than a snapshot is sent', async () => {
    const { cluster, expectData, remove, world } = await started(4, 2);
    const state = { isDraining: true, writes: 1 };
    cluster.setLinks(20, 2);
    for (const group of cluster.groups)
      for (let at = 0; at < 8; at++)
        await cluster.queryShard('n1', group, `SET ${at}${'k'.repeat(30_000)} 1`);
    const writer = async (): Promise<void> => {
      for (; state.isDraining; state.writes++)
        await Promise.all(cluster.groups.map((group) => cluster.at('n1').query('ADD a 1', { group })));
    };
    const writing = writer();
    const outcome = await remove('n3');
    state.isDraining = false;
    await world.settle(writing);
    expect(outcome).toMatchObject({ code: 'ok' });
    await expectData('n1', state.writes);
  });

  it('moves no replica in a rolling restart', async () => {
    const { cluster, moves, names, world } = await started(5, 4);
    for (const name of names) {
      await cluster.leave(name);
      await world.pass(3000);
      await cluster.start(name);
      await cluster.untilReady(name);
    }
    await world.pass(10_000);
    expect(moves).toEqual([]);
  });

  it('moves no replica for a host that keeps crashing and returning', async () => {
    const { cluster, moves, world } = await started(4, 4);
    for (let round = 0; round < 4; round++) {
      world.crash('n4');
      await world.pass(5000);
      await cluster.start('n4');
      await world.pass(10_000);
    }
    expect(moves).toEqual([]);
  });

  it('moves nothing further when there are more hosts than replicas', async () => {
    const { moves, world } = await started(8, 2);
    await world.pass(20_000);
    expect(moves).toEqual([]);
  });

  it('fills a new host while another one is down', async () => {
    const { add, expectData, untilEven, world } = await started(4, 4);
    world.crash('n4');
    await add('n5');
    await untilEven(['n1', 'n2', 'n3', 'n5']);
    await expectData('n5');
  });

  it('leaves no orphan when a host returns during its repair', async () => {
    const { cluster, expectData, moves, names, untilEven, world } = await started(5, 4);
    world.crash('n4');
    await cluster.until('the repair begins', () => moves.length > 0);
    await cluster.start('n4');
    await world.pass(20_000);
    await untilEven(names);
    await expectData('n4');
  });
});
