// `empty` and `overwrite` of a shard's recovery, while the cluster runs in virtual time.
import { expect, it, onTestFinished, vi } from 'vitest';
import type { ShardRecoveryOptions, ShardRecoveryPlan } from '../../../src/index.ts';
import { ShardHost } from '../../../src/replication/hosting/shard-host.ts';
import { PlacedCluster } from '../../placed-cluster.ts';

const group = 3;
const nodes = ['n1', 'n2', 'n3'];
const raft = { heartbeatMs: 400, electionTimeoutMinMs: 1200, electionTimeoutMaxMs: 1600 };

/** `a` is 1 in the backup, and 2 in the shard. */
async function started(replicas: 3 | 'all' = 3): Promise<[PlacedCluster, ShardRecoveryOptions]> {
  const cluster = await PlacedCluster.started(
    3,
    { count: 2, replicas },
    { raft, ...(replicas === 'all' && { voters: nodes }) },
  );
  await cluster.queryShard('n1', group, 'ADD a 1');
  await cluster.world.settle(cluster.at('n1').backup('file'));
  await cluster.queryShard('n1', group, 'ADD a 1');
  await cluster.world.pass(2000);
  const backup = async function* (): AsyncGenerator<Uint8Array> {
    yield cluster.backups.get('file') as Uint8Array;
  };
  return [cluster, { backup, overwrite: true }];
}

const recover = (cluster: PlacedCluster, options: ShardRecoveryOptions): Promise<ShardRecoveryPlan> => {
  const node = cluster.at('n1');
  return cluster.world.settle(
    node.planShardRecovery(group, options).then((plan) => node.recoverShard(plan, options)),
  );
};

const setAsideOn = (cluster: PlacedCluster, node: string): readonly string[] =>
  cluster.world
    .diskOf(node)
    .names.files()
    .filter((path) => /^set-aside\/.*replica\.json$/.test(path));

/** Runs `fault` once, when the coordinator begins this step. */
function at(cluster: PlacedCluster, step: string, fault: () => void): void {
  cluster.onLog = (_name, message, fields) => {
    if (message !== 'recovering a shard' || (fields as { step: string }).step !== step) return;
    cluster.onLog = () => undefined;
    fault();
  };
}

it.each([3, 'all'] as const)(
  'restores a shard that has a quorum and a voter down, with replicas: %s',
  async (replicas) => {
    const [cluster, options] = await started(replicas);
    await expect(recover(cluster, { backup: options.backup })).rejects.toThrow('it has a quorum');
    await expect(recover(cluster, { overwrite: true })).rejects.toThrow('without a backup');
    await expect(recover(cluster, { ...options, empty: true })).rejects.toThrow(
      'both a backup and an empty start',
    );
    await expect(recover(cluster, { empty: true })).rejects.toThrow('it has a quorum');
    cluster.world.crash('n3');
    await cluster.world.pass(5000);
    let other: Promise<unknown> | undefined;
    at(cluster, 'stopVoters', () => void (other = cluster.at('n2').query('ADD b 7', { group: 4 })));
    expect(await recover(cluster, options)).toMatchObject({
      source: { type: 'backup' },
      stops: nodes,
      revokes: [],
    });
    await cluster.world.settle(other as Promise<unknown>);
    expect(await cluster.queryShard('n2', group, 'ADD a 10')).toBe(11);
    expect(cluster.at('n1').revoked()).toEqual([]);

    await cluster.start('n3');
    expect(await cluster.queryShard('n3', group, 'GET a')).toBe(11);
    expect(await cluster.queryShard('n3', 4, 'GET b')).toBe(7);
    await cluster.until('all are set aside', () => nodes.every((id) => setAsideOn(cluster, id).length > 0));
  },
);

it('keeps the shard unless a majority of its voters stops', async () => {
  const [cluster, options] = await started();
  const { world } = cluster;
  const isUnchanged = async (): Promise<void> => {
    expect(await cluster.queryShard('n1', group, 'GET a', 40_000)).toBe(2);
    expect(nodes.flatMap((id) => setAsideOn(cluster, id))).toEqual([]);
  };

  let opened = 0;
  const truncatedWhenStaged = async function* (): AsyncGenerator<Uint8Array> {
    yield (cluster.backups.get('file') as Uint8Array).subarray(0, ++opened < 3 ? undefined : 200);
  };
  await expect(recover(cluster, { ...options, backup: truncatedWhenStaged })).rejects.toHaveProperty(
    'code',
    'RAFT_BACKUP_DAMAGED',
  );
  await isUnchanged();

  const free = vi.spyOn(ShardHost.prototype, 'freeBytes');
  onTestFinished(() => free.mockRestore());
  // Enough to set a replica aside, but not to restore one.
  free.mockImplementation(async function (this: ShardHost) {
    return 2 * (await this.sizeOf(group)) + 1;
  });
  await expect(recover(cluster, options)).rejects.toThrow('the restore needs');
  free.mockResolvedValue(0);
  await expect(recover(cluster, options)).rejects.toThrow('no majority of its voters can stop');
  free.mockResolvedValue(Infinity);
  at(cluster, 'stopVoters', () => void free.mockResolvedValue(0));
  await expect(recover(cluster, options)).rejects.toThrow('no majority of its voters n1, n2, n3 has stopped');
  free.mockRestore();
  await isUnchanged();

  at(cluster, 'pauseVoters', () => world.partition([['n1'], ['n2', 'n3']]));
  await expect(recover(cluster, options)).rejects.toMatchObject({
    code: 'MANAGER_RECOVERY_REFUSED',
    message: expect.stringContaining('no majority'),
  });
  world.heal();
  await isUnchanged();

  await world.pass(25_000);

  // The replicas of a coordinator that has crashed resume by themselves.
  at(cluster, 'stopVoters', () => {
    world.partition([['n1'], ['n2', 'n3']]);
    world.after(0, () => world.crash('n1'));
  });
  void cluster
    .at('n1')
    .planShardRecovery(group, options)
    .then((plan) => cluster.at('n1').recoverShard(plan, options));
  await cluster.until('the coordinator has crashed', () => !world.isUp('n1'));
  world.heal();
  expect(await cluster.queryShard('n2', group, 'GET a', 40_000)).toBe(2);
});

it('starts a shard empty only when no replica is left, and sets aside one that returns', async () => {
  const [cluster] = await started();
  const { world } = cluster;
  const session = await world.settle(cluster.at('n1').openSession({ group }));
  for (const id of nodes) world.crash(id);
  for (const id of ['n1', 'n2'])
    for (const path of ['shards', 'shard-3', 'shard-4']) cluster.removeDirectory(id, path);
  for (const id of nodes) await cluster.start(id);
  await world.pass(10_000);
  await expect(recover(cluster, { empty: true })).rejects.toThrow('would discard the intact replica on n3');

  world.crash('n3');
  await world.pass(20_000);
  await expect(recover(cluster, {})).rejects.toThrow('no reachable node has an intact replica');
  expect(await recover(cluster, { empty: true })).toMatchObject({
    source: { type: 'empty' },
    revokes: ['n3'],
  });
  expect(await cluster.queryShard('n2', group, 'ADD a 10')).toBe(10);
  expect(await world.settle(cluster.at('n1').openSession({ group }))).toBeGreaterThan(session + 2 ** 31);

  await world.settle(cluster.at('n1').readmit('node/n3'));
  await cluster.start('n3');
  await cluster.until('it is set aside', () => setAsideOn(cluster, 'n3').length > 0);
  expect(await cluster.queryShard('n3', group, 'GET a')).toBe(10);
});

it("with `replicas: 'all'`, a host that fails to open its new replica during a restore retries", async () => {
  const [cluster, options] = await started('all');
  cluster.opens = (name) => name !== 'n3';
  await recover(cluster, options);
  await cluster.world.pass(5000);
  cluster.opens = () => true;
  await cluster.until('n3 is refilled', () => cluster.databaseOf('n3', group).values.get('a') === 1);
  await cluster.untilReady('n3');
  expect(await cluster.queryShard('n3', group, 'ADD a 1')).toBe(2);
});
