/** An uploader whose store or whose Raft logs are not as it left them. */
import { expect, it } from 'vitest';
import { MemoryArchiveStore } from '../../../src/recovery/archive/store.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';
import { ArchivedCluster } from './archived-cluster.ts';

async function write(cluster: ArchivedCluster, count: number, sql = 'ADD count 1'): Promise<void> {
  for (let at = 0; at < count; at++) expect(await cluster.queryShard('n1', 3, sql)).toBeTypeOf('number');
}

it('does not append the entries of a cold copy to another history with the same terms', async () => {
  const cluster = await ArchivedCluster.archiving(1, { count: 1 });
  const { store, world } = cluster;
  world.crash('n1');
  const copy = { names: world.diskOf('n1').names.copy(), database: undefined };
  await cluster.start('n1');
  await write(cluster, 3, 'ADD undone 1');
  await world.pass(5000);
  const { base } = cluster.timeline.tip ?? {};

  world.crash('n1');
  world.diskOf('n1').restore(copy);
  store.faultOf = () => 'fail';
  await cluster.start('n1');
  await write(cluster, 9);
  await world.pass(5000);
  store.faultOf = () => null;
  await world.pass(10_000);
  expect([base, null]).not.toContain(cluster.timeline.tip?.base);
});

it('a late upload from before a gap does not hide the points after it', async () => {
  const raft = { snapshotEntries: 20, logTailEntries: 2, logBytesMax: 8192, logTailBytes: 1024 };
  const cluster = await ArchivedCluster.archiving(1, { count: 1 }, { everyMs: 10_000, raft });
  const { store, world } = cluster;
  const put = store.put.bind(store);
  store.put = async (name, bytes) => {
    await put(name, bytes);
    store.faultOf = () => 'fail';
    throw new Error('the response is lost');
  };
  await write(cluster, 30);
  await world.pass(11_000);
  await write(cluster, 300);
  await world.pass(11_000);
  const resumedMs = cluster.wallClock.nowMs();
  Object.assign(store, { put, faultOf: () => null });
  await world.pass(30_000);
  expect(cluster.timeline.bases.size).toBe(2);
  expect(cluster.timeline.latest?.timeMs).toBeGreaterThan(resumedMs);
});

it('numbers its objects above those that have outlived lost increments', async () => {
  const cluster = await ArchivedCluster.archiving(1, { count: 1 }, { keepMs: 3000 });
  const { store, world } = cluster;
  await world.pass(30_000);
  world.crash('n1');
  for (const name of store.objects.keys()) if (name.includes('/log/')) store.objects.delete(name);
  await cluster.start('n1');
  await world.pass(4000);
  const { timeline } = cluster;
  expect(timeline.latest !== null && timeline.isRestorable(timeline.latest)).toBe(true);
  expect(timeline.missing()).toEqual([]);
});

it('fails the check on every node if a failover shows that the store is not shared', async () => {
  const voters = ['n1', 'n2', 'n3'];
  const cluster = new SimulatedCluster(...voters);
  cluster.hasShard = false;
  cluster.createOptions = () => ({
    config: { voters, join: cluster.seeds(...voters), backups: { to: new MemoryArchiveStore() } },
  });
  for (const name of voters) await cluster.start(name);
  await cluster.untilReady(...voters);
  await cluster.query('n1', 'SET key 1');
  await cluster.world.pass(8000);
  const leader = voters.find((name) => cluster.at(name).leadership.isLeader) ?? '';
  cluster.world.crash(leader);
  await cluster.world.pass(20_000);
  for (const name of voters.filter((one) => one !== leader))
    expect((await cluster.failing(name))['backups']).toContain('same store');
});

it('a node that leaves right after its first write completes a base, or warns', async () => {
  for (const fault of [null, 'hang'] as const) {
    const cluster = new ArchivedCluster({ count: 1 });
    const { createOptions, store } = cluster;
    store.faultOf = () => fault;
    cluster.createOptions = (name) => ({ ...createOptions(name), config: { backups: { to: store } } });
    await cluster.start('n1');
    await write(cluster, 1);
    await cluster.leave('n1');
    expect(cluster.timeline.latest !== null).toBe(fault === null);
    expect(cluster.warnings.some((text) => text.includes('last writes'))).toBe(fault !== null);
  }
});

it('hides the credentials in a URL that the error of a custom store quotes', async () => {
  const cluster = await ArchivedCluster.archiving(1, { count: 1 });
  cluster.store.put = () => Promise.reject(new Error('PUT https://me:secret@host/a?sig=secret failed'));
  await write(cluster, 1);
  await cluster.world.pass(15_000);
  expect((await cluster.failing('n1'))['backups']).toContain('PUT https://host/a failed');
});
