import { describe, expect, it } from 'vitest';
import type { CountedShards } from '../../../src/replication/databases.ts';
import { PlacedCluster } from '../../placed-cluster.ts';

const raft = {
  heartbeatMs: 200,
  electionTimeoutMinMs: 600,
  electionTimeoutMaxMs: 1000,
  snapshotEntries: 8,
  logTailEntries: 1,
};

async function started(count: number, writes = 1) {
  const cluster = await PlacedCluster.started(3, { count, replicas: 3, replaceAfterMs: 15_000 }, { raft });
  const [moved, cancelled]: [unknown[], unknown[]] = [[], []];
  cluster.onLog = (_name, message, fields) => {
    if (message === 'moved a replica') moved.push(fields);
    if (message === 'cancelled a replica move') cancelled.push(fields);
  };
  for (const group of cluster.groups)
    for (let i = 0; i < writes; i++) await cluster.queryShard('n1', group, 'ADD a 1');
  const add = async (...names: readonly string[]): Promise<void> => {
    for (const name of names)
      await cluster.start(name, { raft, voters: { expect: 3 }, join: cluster.seeds('n1', 'n2') });
  };
  /** The number of shards that list each node. */
  const loads = async (...names: readonly string[]): Promise<string> => {
    const { shards = [] } = await cluster.world.settle(cluster.at('n1').status());
    return names
      .map((name) => shards.filter(({ hosts }) => hosts.some(({ id }) => id === name)).length)
      .join(' ');
  };
  const expectData = async (): Promise<void> => {
    for (const group of cluster.groups) expect(await cluster.queryShard('n1', group, 'GET a')).toBe(writes);
  };
  return { add, cancelled, cluster, expectData, loads, moved };
}

async function expectGrowth(count: number): Promise<void> {
  const { add, cancelled, cluster, expectData, loads, moved } = await started(count);
  await add('n4', 'n5', 'n6');
  await cluster.until('half of the replicas have moved', () => moved.length >= 1.5 * count, 20_000);
  await cluster.world.pass(3000);
  expect([moved.length, cancelled]).toEqual([1.5 * count, []]);
  expect(await loads('n1', 'n2', 'n3', 'n4', 'n5', 'n6')).toBe(
    Array(6)
      .fill(count / 2)
      .join(' '),
  );
  await expectData();
}

describe('the placement planner', () => {
  it('evens out three hosts that grow to six', () => expectGrowth(4));

  it('makes 36 moves within 20 seconds', { tags: 'night' }, () => expectGrowth(24));

  it('replaces a dead host only after replaceAfterMs', async () => {
    const { add, cluster, expectData, loads, moved } = await started(1);
    await add('n4');
    await cluster.world.pass(2000);
    cluster.world.crash('n3');
    await cluster.world.pass(14_000);
    expect(moved).toEqual([]);
    await cluster.until('it is replaced', () => moved.length > 0, 10_000);
    expect(moved).toMatchObject([{ from: 'n3', to: 'n4', reason: 'repair' }]);
    expect(await loads('n3', 'n4')).toBe('0 1');
    await expectData();
  });

  it('gives a wiped host its replica again, without a move', async () => {
    const { cluster, moved } = await started(1, 20);
    cluster.world.crash('n3');
    cluster.wipe('n3');
    await cluster.start('n3');
    await cluster.until('n3 has the data', () => cluster.databaseOf('n3', 3).values.get('a') === 20, 14_000);
    expect(moved).not.toContainEqual(expect.objectContaining({ from: 'n3' }));
  });

  // Redpanda and JetStream have reported moves that could not be cancelled while their target was down or stalled.
  it.each([
    ['dies', 'n4 does not respond'],
    ['stalls in the installation', 'n4 has stopped catching up'],
    ['fills its disk', 'n4 has run out of disk space'],
  ])('cancels a move whose target %s, and uses another host', async (fault, reason) => {
    const { add, cancelled, cluster, expectData, loads } = await started(2, 20);
    const { createOptions, world } = cluster;
    let isInstalling = false;
    cluster.createOptions = (name) => {
      const options = createOptions(name);
      const shards = options.shards as CountedShards;
      const open: CountedShards['open'] = (shard) => {
        const database = shards.open(shard);
        const { snapshots = {} } = cluster.databaseOf(name, shard.group).stateMachine;
        if (name === 'n4') Object.assign(snapshots, { install: () => void (isInstalling = true) });
        return database;
      };
      return { ...options, shards: { ...shards, open } };
    };
    await add('n4');
    await cluster.until('n4 installs a snapshot', () => isInstalling);
    if (fault === 'dies') world.crash('n4');
    world.diskOf('n4').full = fault === 'fills its disk';
    await cluster.query('n1', 'SET a 1');
    await cluster.until('the move is cancelled', () => cancelled.length > 0, 25_000);
    expect(cancelled).toMatchObject([{ to: 'n4', reason }]);
    await world.pass(2500);
    expect(await loads('n1', 'n2', 'n3', 'n4')).toBe('2 2 2 0');
    await add('n5');
    await cluster.until('n5 has data', () =>
      cluster.groups.some((group) => cluster.databaseOf('n5', group).values.has('a')),
    );
    await expectData();
  });
});
