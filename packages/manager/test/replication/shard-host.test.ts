// Replicas of shards that close, are deleted and return while their node runs.
import { afterEach, expect, it, vi } from 'vitest';
import { LocalLogs } from '../../src/topology/bootstrap/local-logs.ts';
import type { CountedShards } from '../../src/replication/databases.ts';
import { ShardHost } from '../../src/replication/hosting/shard-host.ts';
import { PlacedCluster } from '../placed-cluster.ts';
import type { StoredKvDatabase } from '../stored-kv-database.ts';

afterEach(() => void vi.restoreAllMocks());

/** Three hosts of two shards, with a write in shard 3. It watches the databases that n3 creates for that shard after its restart. */
async function setUp(replicas: 3 | 'all' = 3) {
  const cluster = await PlacedCluster.started(3, { count: 2, replicas });
  expect(await cluster.queryShard('n3', 3, 'ADD a 5')).toBe(5);
  const calls: string[][] = [];
  const hooks = { open: (create: () => StoredKvDatabase): ReturnType<CountedShards['open']> => create() };
  const { createOptions } = cluster;
  cluster.createOptions = (name) => {
    const options = createOptions(name);
    const shards = options.shards as CountedShards;
    const open: CountedShards['open'] = (place) =>
      place.group === 3
        ? hooks.open(() => watched(shards.open(place) as StoredKvDatabase))
        : shards.open(place);
    return { ...options, shards: { ...shards, open } };
  };
  const watched = (database: StoredKvDatabase): StoredKvDatabase => {
    const own: string[] = [];
    calls.push(own);
    const restore = database.stateMachine.restore.bind(database.stateMachine);
    database.stateMachine.restore = (done) => (own.push('restore'), restore(done));
    return Object.assign(database, {
      attachShard: () => void own.push('attach'),
      onDiskProblem: () => (own.push('listen'), (): void => void own.push('unlisten')),
      released: async () => void own.push('release'),
    });
  };
  const starts = vi.spyOn(ShardHost.prototype, 'start');
  await cluster.start('n3');
  const caughtUp = (value: number): Promise<void> =>
    cluster.until('n3 has caught up', () => cluster.databaseOf('n3', 3).values.get('a') === value);
  await cluster.untilReady('n3');
  await caughtUp(5);
  const host = (): ShardHost => starts.mock.contexts.at(-1) as ShardHost;
  return { cluster, world: cluster.world, calls, hooks, host, caughtUp };
}

const used = ['attach', 'listen', 'restore', 'unlisten', 'release'];
const unused = ['attach', 'listen', 'unlisten', 'release'];

it.each([3, 'all'] as const)(
  'with replicas: %s, a replica closes and reopens on a new database',
  async (replicas) => {
    const { cluster, world, calls, hooks, host, caughtUp } = await setUp(replicas);
    hooks.open = async (create) => create();
    const position = await world.settle(host().close(3));
    expect(position).toMatchObject({ log: expect.stringMatching(/^\w{13}$/), isEmpty: false });
    expect(position?.commitIndex).toBeGreaterThan(2);
    expect(cluster.at('n3').forShard('shard-3').database).toBe(cluster.databaseOf('n3', 3));
    expect(await cluster.queryShard('n3', 3, 'ADD a 1')).toBe(6);
    await world.pass(5000);
    expect([host().stateOf(3), host().stateOf(4)]).toEqual(['closed', 'open']);
    expect(
      cluster
        .at('n3')
        .prometheus()
        .match(/raft_commit_index\{group="[34]"/g),
    ).toEqual(['raft_commit_index{group="4"']);
    await world.settle(host().open(3));
    await caughtUp(6);
    await world.settle(cluster.at('n3').stop());
    expect(calls).toEqual([used, used]);
  },
);

it('a deleted replica returns empty, on a database that was created after its files were removed, and votes again', async () => {
  const { cluster, world, calls, hooks, host, caughtUp } = await setUp();
  const { names } = world.diskOf('n3');
  hooks.open = (create) => {
    world.diskOf('n3').writeFile(`shard-3/eager-${calls.length}`, Uint8Array.of(1));
    return create();
  };
  await world.settle(host().delete(3));
  expect([host().stored(), names.list('shard-3')]).toEqual([[4], ['eager-1']]);
  await world.settle(host().open(3));
  expect(names.list('shard-3')).toEqual(['eager-2', 'state']);
  await caughtUp(5);
  await world.pass(5000);
  world.crash('n1');
  expect(await cluster.queryShard('n3', 3, 'ADD a 1')).toBe(6);
  await world.settle(cluster.at('n3').stop());
  expect(calls).toEqual([used, unused, used]);
});

it('an `open` that fails leaves the node running, and is tried again', async () => {
  const { cluster, world, calls, hooks, host, caughtUp } = await setUp();
  hooks.open = () => Promise.reject(new Error('no memory'));
  await world.settle(host().close(3));
  await expect(world.settle(host().open(3))).rejects.toThrow(
    /shards.open\(\) failed for shard-3: .*no memory/,
  );
  hooks.open = () => cluster.databaseOf('n3', 3);
  await expect(world.settle(host().open(3))).rejects.toThrow('a new database at each call');
  expect(host().stateOf(3)).toBe('failed');
  expect(await cluster.queryShard('n3', 3, 'ADD a 1')).toBe(6);
  hooks.open = (create) => create();
  await world.settle(host().open(3));
  await caughtUp(6);
  await world.settle(cluster.at('n3').stop());
  expect(calls).toEqual([used, used]);
});

it('a failed replica can be closed and reopened', async () => {
  const { cluster, world, host, caughtUp } = await setUp();
  cluster.databaseOf('n3', 3).stateMachine.apply = () => {
    throw new Error('broken');
  };
  expect(await cluster.queryShard('n1', 3, 'ADD a 1')).toBe(6);
  await cluster.until('it has failed', () => host().stateOf(3) === 'failed');
  await world.settle(host().exclusively(3, (replica) => replica.close().then(() => replica.open())));
  await caughtUp(6);
  await cluster.until('it is healthy', async () => Object.keys(await cluster.failing('n3')).length === 0);
});

it('a stored replica that cannot be opened does not keep the others from starting', async () => {
  const { cluster, world, host } = await setUp();
  world.crash('n3');
  world.diskOf('n3').writeFile('shard-3/state', Uint8Array.of(255, 255));
  await cluster.start('n3');
  expect([host().stateOf(3), host().stateOf(4)]).toEqual(['failed', 'open']);
});

it.each(['crash', 'stop'])(
  'a %s at any step of deleting and opening leaves a replica or no files',
  async (end) => {
    const { cluster, world, calls, host, caughtUp } = await setUp();
    const outcomes = new Set<string>();
    const last = { isDone: false };
    for (let steps = 0; !last.isDone; steps++) {
      const cycle = host().exclusively(3, (replica) => replica.delete().then(() => replica.open()));
      void cycle.then(
        () => (last.isDone = true),
        () => undefined,
      );
      await world.pass(steps / 2);
      if (end === 'stop') await world.settle(cluster.at('n3').stop());
      const stopped = end === 'stop' ? calls : [];
      expect(stopped.filter((own) => own.indexOf('release') !== own.length - 1)).toEqual([]);
      await cluster.start('n3');
      outcomes.add(`${host().stateOf(3)}, files: ${cluster.hostsOf(3).includes('n3')}`);
      await world.settle(host().open(3));
      await caughtUp(5);
    }
    expect([...outcomes].toSorted()).toEqual(['absent, files: false', 'open, files: true']);
  },
);

it('bootstrap discards an unused replica with its files, and the leader rebuilds it', async () => {
  const slots = vi.spyOn(LocalLogs.prototype, 'slotOf');
  const cluster = await PlacedCluster.started(3, { count: 1, replicas: 3 });
  const local = [...new Set(slots.mock.contexts)][2] as LocalLogs;
  await cluster.world.settle(local.replace('waiting', 0));
  expect(cluster.hostsOf(3)).toEqual(['n1', 'n2']);
  await cluster.until('n3 has a replica again', () => cluster.hostsOf(3).includes('n3'));
  expect(await cluster.queryShard('n3', 3, 'ADD a 1')).toBe(1);
  await cluster.until('it has caught up', () => cluster.databaseOf('n3', 3).values.get('a') === 1);
});

it('bootstrap does not discard a replica that cannot be opened', async () => {
  const cluster = await PlacedCluster.started(3, { count: 1, replicas: 3 });
  cluster.world.crash('n3');
  cluster.world.diskOf('n3').writeFile('shard-3/state', Uint8Array.of(255, 255));
  const watching = vi.spyOn(LocalLogs.prototype, 'watching');
  await cluster.start('n3');
  const replaced = (watching.mock.contexts[0] as LocalLogs).replace('waiting', 0);
  await expect(cluster.world.settle(replaced)).rejects.toThrow('must not be discarded');
});

it('classifies with the new database, also after a query that came before it', async () => {
  const { cluster, world, hooks, host } = await setUp();
  const released = cluster.databaseOf('n3', 3);
  hooks.open = (create) => new Promise((resolve) => world.after(1000, () => resolve(create())));
  const closing = host().close(3);
  await world.pass(100);
  expect(await cluster.queryShard('n3', 3, 'ADD a 1')).toBe(6);
  await world.settle(closing);
  const classify = vi.spyOn(released, 'classify');
  expect(await cluster.queryShard('n3', 3, 'ADD a 2')).toBe(8);
  expect(classify).not.toHaveBeenCalled();
});
