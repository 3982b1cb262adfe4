/** The writing side of continuous backup, on whole nodes in virtual time. */
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import { ArchivedCluster } from './archived-cluster.ts';

const gapsOf = ({ timeline }: ArchivedCluster): number =>
  timeline.chain.filter(({ base, isAfterGap }, at) => isAfterGap && timeline.chain[at - 1]?.base && !base)
    .length;
const smallLog = { snapshotEntries: 20, snapshotBytes: 1024, logTailEntries: 2 };

async function write(cluster: ArchivedCluster, count: number, node = 'n1'): Promise<void> {
  for (let at = 0; at < count; at++)
    expect(await cluster.queryShard(node, 3, 'ADD count 1', 4000)).toBeTypeOf('number');
}

it.each([
  ['replicas on every voter', 3, 'all'],
  ['placed shards', 5, 3],
] as const)(
  'every point has whole transfers, and all that were acknowledged, through a crash of the uploader: %s',
  async (_, nodes, replicas) => {
    const cluster = await ArchivedCluster.archiving(nodes, { count: 3, replicas }, { everyMs: 100 });
    const { uploader, world } = cluster;
    cluster.setLinks(6);
    const state = { isOver: false };
    const acknowledgedMs: number[] = [];
    const transfer = async (id: string, at: number): Promise<void> => {
      for (let turn = at; !state.isOver; turn++)
        await cluster
          .at(id)
          .transactions.run(async (transaction) => {
            await transaction.query('ADD sent 1', { participant: `shard-${3 + (turn % 3)}` });
            await transaction.query('ADD received 1', { participant: `shard-${3 + ((turn + 1) % 3)}` });
          })
          .then(
            () => acknowledgedMs.push(cluster.wallClock.nowMs()),
            () => world.wait(50),
          );
    };
    const transfers = cluster.names
      .filter((id) => id !== uploader)
      .slice(0, 2)
      .map(transfer);
    await world.pass(3000);
    world.crash(uploader);
    await world.pass(7000);
    state.isOver = true;
    await world.settle(Promise.all(transfers));
    await world.pass(2000);

    const points = await cluster.replayed();
    expect(new Set(points.map(({ sum }) => sum('sent'))).size).toBeGreaterThan(20);
    for (const { startedMs, sum } of points) {
      expect(sum('received')).toBe(sum('sent'));
      expect(sum('sent')).toBeGreaterThanOrEqual(acknowledgedMs.filter((ms) => ms < startedMs).length);
    }
    expect(points.at(-1)?.sum('sent')).toBeGreaterThanOrEqual(acknowledgedMs.length);
    expect([gapsOf(cluster), cluster.timeline.bases.size]).toEqual([0, 1]);
  },
);

it('replicas retain their entries through an outage of the store, which blocks no write', async () => {
  const cluster = await ArchivedCluster.archiving(3, { count: 1 }, { raft: smallLog });
  cluster.store.faultOf = () => 'hang';
  await write(cluster, 100);
  await cluster.world.pass(2000);
  cluster.store.faultOf = () => null;
  await cluster.world.pass(62_000);
  expect(cluster.warnings).toContain(`${cluster.uploader}: cannot archive the Raft log; retrying`);
  expect((await cluster.replayed()).at(-1)?.sum('count')).toBe(100);
  expect([gapsOf(cluster), cluster.timeline.bases.size]).toEqual([0, 1]);
});

it('beyond logBytesMax the log is compacted, and archiving resumes with a gap and a new base', async () => {
  const raft = { ...smallLog, logBytesMax: 2048, logTailBytes: 1024 };
  const cluster = await ArchivedCluster.archiving(3, { count: 1 }, { raft });
  const { base } = cluster.timeline.tip ?? {};
  cluster.store.faultOf = () => 'fail';
  await write(cluster, 200);
  cluster.store.faultOf = () => null;
  await cluster.until('a new base is named', () => ![base, null].includes(cluster.timeline.tip?.base));
  expect(gapsOf(cluster)).toBe(1);
  expect(cluster.timeline.tip).toMatchObject({ isOneCut: true, isAfterGap: false });
});

it('a restart of every node leaves no gap, and a node that leaves archives its last writes', async () => {
  const cluster = await ArchivedCluster.archiving(1, { count: 1 }, { everyMs: 60_000 });
  await write(cluster, 3);
  await cluster.start('n1');
  await cluster.untilReady('n1');
  await cluster.world.pass(2000);
  await write(cluster, 4);
  await cluster.leave('n1');
  expect((await cluster.replayed()).map(({ sum }) => sum('count')).slice(-2)).toEqual([3, 7]);
  expect([gapsOf(cluster), cluster.timeline.bases.size]).toEqual([0, 1]);
});

it('an idle cluster uploads one point per minute, and needs no control store', async () => {
  const cluster = await ArchivedCluster.archiving(1, { count: 2 }, { coordination: false });
  await cluster.world.pass(3000);
  const { puts } = cluster.store;
  await cluster.world.pass(180_000);
  expect(cluster.store.puts).toBe(puts + 3);
  expect(cluster.timeline.tip?.timeMs).toBeGreaterThan(cluster.wallClock.nowMs() - 60_000);
});

it('takes a base every keepMs, and deletes those that no kept time needs', async () => {
  const cluster = await ArchivedCluster.archiving(1, { count: 1 }, { keepMs: 5000 });
  const [first = ''] = cluster.timeline.bases.keys();
  await cluster.world.pass(40_000);
  const { bases, chain, tip } = cluster.timeline;
  expect(bases.has(first)).toBe(false);
  expect(bases.size).toBeLessThanOrEqual(3);
  const oldest = chain.find((one) => cluster.timeline.isRestorable(one));
  expect(oldest?.timeMs).toBeLessThanOrEqual((tip?.timeMs ?? 0) - 5000);
});

it('a base that cannot be uploaded does not stop the increments', async () => {
  const cluster = await ArchivedCluster.archiving(1, { count: 1 }, { keepMs: 5000 });
  cluster.store.faultOf = (name) => (name.includes('/parts/') ? 'hang' : null);
  await cluster.world.pass(8000);
  await write(cluster, 5);
  await cluster.world.pass(2000);
  expect((await cluster.replayed()).at(-1)?.sum('count')).toBe(5);
  expect(cluster.timeline.latest).toEqual(cluster.timeline.tip);
});

it('notices within an hour and a round that the store was emptied, and takes a new base', async () => {
  const cluster = await ArchivedCluster.archiving(1, { count: 1 }, { everyMs: 600_000, coordination: false });
  cluster.store.objects.clear();
  await cluster.world.pass(4_300_000);
  expect(cluster.warnings).toContain('n1: the backup store has lost an object; taking a new base');
  const { timeline } = cluster;
  expect(timeline.tip !== null && timeline.isRestorable(timeline.tip)).toBe(true);
});

it('replica moves leave no gap', async () => {
  const cluster = await ArchivedCluster.archiving(
    5,
    { count: 1, replicas: 3 },
    { raft: smallLog, voters: { expect: 3 } },
  );
  const state = { isMoved: false, writes: 0 };
  const drain = async (): Promise<void> => {
    for (const host of cluster
      .hostsOf(3)
      .filter((id) => id !== 'n1')
      .slice(0, 2))
      await cluster.at('n1').removeNode(host);
  };
  const before = cluster.hostsOf(3);
  const drained = drain().finally(() => (state.isMoved = true));
  for (; !state.isMoved; state.writes += 5) {
    await write(cluster, 5);
    await cluster.world.pass(200);
  }
  await drained;
  await cluster.world.pass(5000);
  expect(cluster.hostsOf(3)).not.toEqual(before);
  expect((await cluster.replayed()).at(-1)?.sum('count')).toBe(state.writes);
  expect([gapsOf(cluster), cluster.timeline.bases.size]).toEqual([0, 1]);
});

it('a shard without a quorum is reported and stops no other group, and its recovery causes a new base', async () => {
  const cluster = await ArchivedCluster.archiving(5, { count: 1, replicas: 3 });
  const { world } = cluster;
  await write(cluster, 2);
  await world.pass(2000);
  const { base } = cluster.timeline.tip ?? {};
  for (const host of cluster.hostsOf(3).slice(0, 2)) world.crash(host);
  await world.pass(10_000);
  const node = cluster.uploader;
  expect(await cluster.query(node, 'SET later 1')).toBe('ok');
  const { progress = 0 } = cluster.timeline.tip ?? {};
  await world.pass(60_000);
  expect(cluster.timeline.tip).toMatchObject({ base, isOneCut: false });
  expect(cluster.timeline.tip?.progress).toBeGreaterThan(progress);
  expect((await cluster.failing(node))['backups']).toContain('Cannot archive Raft group 3');

  await world.settle(
    cluster.at(node).recoverShard(await world.settle(cluster.at(node).planShardRecovery(3))),
  );
  await cluster.until('a new base is named', () => ![base, null].includes(cluster.timeline.tip?.base));
  expect(cluster.timeline.tip?.isOneCut).toBe(true);
  expect(await cluster.failing(node)).not.toHaveProperty('backups');
});

it('new nodes archive nothing before the first write, so they can still join one cluster', async () => {
  const cluster = new ArchivedCluster({ count: 1 });
  const { createOptions, store } = cluster;
  cluster.createOptions = (name) => ({ ...createOptions(name), config: { backups: { to: store } } });
  for (const name of ['n1', 'n2']) await cluster.start(name);
  await cluster.world.pass(90_000);
  expect(store.puts).toBe(0);
  expect(await cluster.failing('n1')).toEqual({});
  await cluster.join('n2', 'n1');
  expect(await cluster.query('n2', 'SET first 1')).toBe('ok');
  await cluster.until('a point is restorable', () => cluster.timeline.latest !== null);
  expect(new Set(store.objects.keys().map((name) => name.split('/')[0])).size).toBe(1);
});

it('refuses a database whose transactions cannot be decoded', async () => {
  const cluster = new ArchivedCluster({ count: 1 });
  const database = new KvDatabase();
  delete database.transactions.decode;
  cluster.createOptions = () => ({ database, config: { backups: { to: cluster.store } } });
  await expect(cluster.start('n1')).rejects.toThrow('`backups` requires transactions.decode()');
});
