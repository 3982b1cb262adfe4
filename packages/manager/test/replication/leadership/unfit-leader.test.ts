// Whole nodes whose leader is short of disk, or is being drained.
import { type ClusterError, diskError } from '@cluster/core';
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import { PlacedCluster } from '../../placed-cluster.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = ['n1', 'n2', 'n3'];

it('a node that rejects writes leads no group, even in the preferred datacenter, unless all do', async () => {
  const cluster = new SimulatedCluster(...names);
  const listeners = new Map<string, (error: ClusterError | null, isPaused?: boolean) => void>();
  const setShort = (name: string, isShort: boolean): void =>
    listeners.get(name)?.(isShort ? diskError('DISK_FULL', 'No space.') : null, false);
  cluster.shardCount = 3;
  cluster.createDatabase = (name) =>
    Object.assign(new KvDatabase(), {
      onDiskProblem: (listener: (error: ClusterError | null) => void) => {
        listeners.set(name, listener);
        return () => undefined;
      },
    });
  for (const name of names)
    await cluster.start(name, {
      join: cluster.seeds(...names),
      voters: { expect: 3 },
      datacenter: name === 'n1' ? 'east' : 'west',
      leadership: { prefer: 'east' },
    });
  await cluster.untilReady(...names);
  const leaders = async (): Promise<string> => {
    const { leaderId, shards = [] } = await cluster.world.settle(cluster.at('n2').status());
    return [...new Set([leaderId, ...shards.map((shard) => shard.leaderId)])].join();
  };
  const transfersWithin = async (ms: number): Promise<readonly string[]> => {
    cluster.infos.length = 0;
    await cluster.world.pass(ms);
    return cluster.infos.filter((line) => line.includes('transferred Raft leadership'));
  };
  await cluster.world.pass(12_000);
  expect(await leaders()).toBe('n1');

  setShort('n1', true);
  await cluster.world.pass(2000);
  for (let poll = 0; poll < 15; poll++, await cluster.world.pass(2000))
    expect(await leaders()).not.toContain('n1');
  expect(
    cluster
      .at('n2')
      .getClusterMembers()
      .map(({ metadata }) => Object.keys(metadata))
      .join(),
  ).not.toContain('disk');

  for (const name of ['n2', 'n3']) setShort(name, true);
  expect(await transfersWithin(30_000)).toEqual([]);

  setShort('n1', false);
  await cluster.world.pass(3000);
  expect(await leaders()).toBe('n1');
});

it('a host that is being drained transfers its leadership although no replica can move yet', async () => {
  const cluster = await PlacedCluster.started(4, { count: 2, replicas: 3 }, { voters: { expect: 3 } });
  await cluster.world.pass(2000);
  const status = () => cluster.world.settle(cluster.at('n1').status());
  const [{ leaderId } = { leaderId: null }] = (await status()).shards ?? [];
  const drained = leaderId as string;
  const spare = cluster.world.nodes.find((id) => !cluster.hostsOf(3).includes(id)) as string;
  const caller = cluster.hostsOf(3).find((id) => id !== drained) as string;
  await cluster.leave(spare);
  const removal = cluster.at(caller).removeNode(drained, { timeoutMs: 120_000 });
  await cluster.world.pass(4000);
  const during = await cluster.world.settle(cluster.at(caller).status());
  expect(cluster.hostsOf(3)).toContain(drained);
  expect([during.leaderId, during.shards?.[0]?.leaderId]).not.toContain(drained);
  await cluster.start(spare);
  await cluster.world.settle(removal, 120_000);
  expect(cluster.hostsOf(3)).not.toContain(drained);
});
