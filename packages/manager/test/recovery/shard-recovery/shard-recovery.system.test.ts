// One shard loses its quorum and is recovered, while the cluster runs in virtual time.
import { expect, it } from 'vitest';
import type { ShardRecoveryOptions, ShardRecoveryPlan } from '../../../src/index.ts';
import { PlacedCluster } from '../../placed-cluster.ts';
import { samplePlan } from './sample-plan.ts';

const group = 3;

async function started(replicas: 3 | 'all'): Promise<PlacedCluster> {
  const cluster = await PlacedCluster.started(
    replicas === 3 ? 5 : 3,
    { count: 2, replicas },
    {
      ...(replicas === 'all' && { voters: ['n1', 'n2', 'n3'] }),
      raft: { snapshotEntries: 10, logTailEntries: 0 },
    },
  );
  for (let n = 0; n < 15; n++) await cluster.queryShard('n1', group, 'ADD filler 1');
  await cluster.queryShard('n1', group, 'ADD a 1');
  await cluster.world.pass(3000);
  return cluster;
}

async function backupOf(cluster: PlacedCluster): Promise<ShardRecoveryOptions> {
  await cluster.world.settle(cluster.at('n1').backup('file'));
  return {
    backup: async function* () {
      yield cluster.backups.get('file') as Uint8Array;
    },
  };
}

const planAt = (
  cluster: PlacedCluster,
  node: string,
  options?: ShardRecoveryOptions,
): Promise<ShardRecoveryPlan> => cluster.world.settle(cluster.at(node).planShardRecovery(group, options));

const recoverAt = async (
  cluster: PlacedCluster,
  node: string,
  options?: ShardRecoveryOptions,
): Promise<ShardRecoveryPlan> =>
  cluster.world.settle(cluster.at(node).recoverShard(await planAt(cluster, node, options), options));

const isKept = (cluster: PlacedCluster, node: string): boolean =>
  typeof cluster.world.diskOf(node).names.get('set-aside/shard-3.1/database/state') === 'object';

/** The Raft log is compacted, so it cannot replace the database and the snapshot. */
function destroyReplica(cluster: PlacedCluster, node: string): void {
  cluster.removeDirectory(node, 'shard-3');
  for (const name of cluster.world.diskOf(node).names.list('shards/snapshots'))
    if (name.startsWith('00000003')) cluster.removeDirectory(node, `shards/snapshots/${name}`);
}

/** Crashes two hosts, right after a write. The other shard keeps its quorum. */
async function loseQuorum(
  cluster: PlacedCluster,
): Promise<{ survivor: string; lost: string[]; others: [string, string] }> {
  const hosts = cluster.hostsOf(group);
  const survivor = hosts.find((id) => cluster.hostsOf(4).includes(id)) as string;
  const lost = hosts.filter((id) => id !== survivor);
  await cluster.queryShard(survivor, group, 'ADD a 1');
  for (const id of lost) cluster.world.crash(id);
  await cluster.world.pass(20_000);
  return { survivor, lost, others: cluster.hostsOf(4).filter((id) => id !== survivor) as [string, string] };
}

it('recovers from the survivor, and never serves the replicas of hosts that return', async () => {
  const cluster = await started(3);
  const { world } = cluster;
  await expect(planAt(cluster, 'n1')).rejects.toThrow('it has a quorum');
  const session = await world.settle(cluster.at('n1').openSession({ group }));
  const {
    survivor,
    lost,
    others: [other],
  } = await loseQuorum(cluster);
  const plan = await planAt(cluster, other);
  expect(plan).toMatchObject({ source: { nodeId: survivor }, revokes: lost, withoutQuorum: [] });
  await expect(world.settle(cluster.at(other).recoverShard({ ...plan, revokes: [] }))).rejects.toThrow(
    'has changed',
  );
  expect(cluster.at(other).revoked()).toEqual([]);

  const recovery = cluster.at(other).recoverShard(plan);
  await cluster.queryShard(other, 4, 'ADD b 7');
  await world.settle(recovery);
  await cluster.queryShard(other, group, 'ADD a 10');
  expect(await cluster.queryShard(other, group, 'GET a')).toBe(12);
  expect(await cluster.queryShard(other, 4, 'GET b')).toBe(7);
  expect(await world.settle(cluster.at(other).openSession({ group }))).toBeGreaterThan(session + 2 ** 31);
  expect(cluster.at(survivor).revoked()).toEqual(lost.map((id) => `node/${id}`));

  // Together they have a quorum of the old generation. The simulated transport has no certificates, so a partition keeps them out.
  world.perform({ type: 'partition', sides: [lost, world.nodes.filter((id) => !lost.includes(id))] });
  for (const id of lost) await cluster.start(id);
  await world.pass(5000);
  const returned = cluster.at(lost[0] as string);
  for (const consistency of ['linearizable', 'stale'] as const)
    await expect(
      world.settle(returned.query('GET a', { group, consistency, timeoutMs: 3000 })),
    ).rejects.toHaveProperty('code');
  await expect(world.settle(returned.query('ADD a 100', { group, timeoutMs: 3000 }))).rejects.toHaveProperty(
    'code',
  );
  world.perform({ type: 'heal' });
  for (const id of lost) await world.settle(cluster.at(other).readmit(`node/${id}`));
  await cluster.until('all are set aside', () => [survivor, ...lost].every((id) => isKept(cluster, id)));
  expect(await cluster.queryShard(lost[0] as string, group, 'GET a')).toBe(12);
});

it.each([3, 'all'] as const)(
  'restores a destroyed shard from a backup, with replicas: %s',
  async (replicas) => {
    const cluster = await started(replicas);
    const backup = await backupOf(cluster);
    await cluster.queryShard('n1', group, 'ADD a 1');
    const hosts = cluster.hostsOf(group);
    for (const id of hosts) cluster.world.crash(id);
    for (const id of hosts) destroyReplica(cluster, id);
    for (const id of hosts) await cluster.start(id);
    await cluster.world.pass(20_000);
    await expect(planAt(cluster, 'n2')).rejects.toThrow('no reachable node has an intact replica');
    const foreign = await backupOf(await PlacedCluster.started(1, { count: 2 }));
    await expect(planAt(cluster, 'n2', foreign)).rejects.toThrow('from a different cluster');

    const recovery = cluster.at('n2').recoverShard(await planAt(cluster, 'n2', backup), backup);
    await cluster.queryShard('n1', 4, 'ADD b 7');
    expect(await cluster.world.settle(recovery)).toMatchObject({ source: { type: 'backup' }, revokes: [] });
    await cluster.queryShard('n3', group, 'ADD a 10');
    await cluster.world.pass(20_000);
    if (replicas === 'all') cluster.world.crash('n2');
    expect(await cluster.queryShard('n1', group, 'GET a')).toBe(11);
    expect(await cluster.queryShard('n1', 4, 'GET b')).toBe(7);
  },
);

it('is refused at a spare and at a gateway', async () => {
  const cluster = new PlacedCluster({ count: 2 });
  const join = cluster.seeds('n1');
  await cluster.start('n1', { voters: { expect: 1 } });
  await cluster.queryShard('n1', group, 'ADD a 1');
  await cluster.start('n2', { voters: { expect: 1 }, join });
  await cluster.start('n3', { voters: ['n1'], join });
  await cluster.world.pass(5000);
  for (const id of ['n2', 'n3']) {
    await expect(planAt(cluster, id)).rejects.toHaveProperty('code', 'MANAGER_NOT_VOTER');
    expect((await cluster.outcome(cluster.at(id).recoverShard(samplePlan))).code).toBe('MANAGER_NOT_VOTER');
  }
});

it('lets only one of two concurrent recoveries win', async () => {
  const cluster = await started(3);
  const backup = await backupOf(cluster);
  const {
    others: [first, second],
  } = await loseQuorum(cluster);
  const plans = [await planAt(cluster, first), await planAt(cluster, second, backup)] as const;
  const [fromSurvivor, fromBackup] = await cluster.world.settle(
    Promise.allSettled([
      cluster.at(first).recoverShard(plans[0]),
      cluster.at(second).recoverShard(plans[1], backup),
    ]),
  );
  expect([fromSurvivor.status, fromBackup.status].toSorted()).toEqual(['fulfilled', 'rejected']);
  for (const id of [first, second])
    expect(await cluster.queryShard(id, group, 'GET a')).toBe(fromSurvivor.status === 'fulfilled' ? 2 : 1);
});

it('can be repeated after a crash in each step', async () => {
  const cluster = await started(3);
  const {
    survivor,
    others: [other],
  } = await loseQuorum(cluster);
  let step: unknown;
  cluster.onLog = (_name, message, fields) => {
    if (message === 'recovering a shard') ({ step } = fields as { step: string });
  };
  for (const last of ['revokeHosts', 'setReplicasAside', 'stageLog', 'installLog']) {
    cluster
      .at(survivor)
      .recoverShard(await planAt(cluster, survivor))
      .catch(() => undefined);
    const isReached = (): boolean => step === last;
    for (let ms = 0; !isReached() && ms < 30_000; ms++) await cluster.world.pass(1);
    expect(step).toBe(last);
    await cluster.world.pass(3);
    await cluster.start(survivor);
    await cluster.world.pass(10_000);
  }
  expect(await cluster.queryShard(other, group, 'GET a')).toBe(2);
  await expect(recoverAt(cluster, other)).rejects.toThrow('it has a quorum');
});

it("with replicas: 'all', a revoked host does not serve the generation in which it was the only voter", async () => {
  const cluster = await started('all');
  const { world } = cluster;
  const backup = await backupOf(cluster);
  for (const id of ['n1', 'n2', 'n3']) world.crash(id);
  for (const id of ['n1', 'n2', 'n3']) destroyReplica(cluster, id);
  for (const id of ['n1', 'n2', 'n3']) await cluster.start(id);
  await world.pass(20_000);
  await recoverAt(cluster, 'n1', backup);
  world.crash('n1');
  await world.pass(20_000);
  expect(await recoverAt(cluster, 'n2', backup)).toMatchObject({ generation: 2, revokes: ['n1'] });
  expect(await cluster.queryShard('n2', group, 'ADD a 10')).toBe(11);

  world.perform({ type: 'partition', sides: [['n1'], ['n2', 'n3']] });
  await cluster.start('n1');
  await world.pass(5000);
  for (const sql of ['GET a', 'ADD a 100'])
    expect(await cluster.queryShard('n1', group, sql, 3000)).toMatch(/^MANAGER_/);
});
