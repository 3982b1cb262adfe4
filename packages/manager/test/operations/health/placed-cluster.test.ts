// Whole nodes with placed shards: restarts, the loss of one shard, and leader balancing.
import { expect, it } from 'vitest';
import { PlacedCluster } from '../../placed-cluster.ts';

const names = ['n1', 'n2', 'n3', 'n4', 'n5'];

it('a shard without a quorum leaves the nodes ready, even after a restart', async () => {
  const cluster = await PlacedCluster.started(5, { count: 4, replicas: 3 });
  await cluster.until('one failure is tolerated', () =>
    names.every((id) => cluster.at(id).survives().nodes === 1),
  );
  const [survivor = '', ...lost] = cluster.hostsOf(3);
  for (const id of lost) cluster.world.crash(id);
  await cluster.start(survivor);
  await cluster.world.pass(20_000);
  for (const id of names.filter((name) => !lost.includes(name))) {
    expect((await cluster.at(id).healthCheck()).reasons).toEqual([]);
    expect((await cluster.failing(id))['copies']).toContain('shard 3');
    expect(cluster.at(id).survives()).toMatchObject({
      nodes: -2,
      advice: expect.stringContaining('`cluster recover --shard 3`'),
    });
  }
});

it('a restarted host is ready only once it votes in its shards, and the leaders spread again', async () => {
  const cluster = await PlacedCluster.started(5, { count: 10, replicas: 3 });
  const shardsAt = async (id: string) => (await cluster.world.settle(cluster.at(id).status())).shards ?? [];
  for (const id of names) {
    await cluster.leave(id);
    await cluster.start(id);
    await cluster.untilReady(id);
    const own = (await shardsAt(id)).flatMap(({ hosts }) => hosts.filter((host) => host.id === id));
    expect(own.map(({ state }) => state)).toEqual(Array(6).fill('voting'));
  }
  await cluster.world.pass(45_000);
  const shards = await shardsAt('n1');
  const leads = (id: string | null): number => shards.filter(({ leaderId }) => leaderId === id).length;
  for (const { hosts, leaderId } of shards)
    for (const { id } of hosts) expect(leads(leaderId) - leads(id)).toBeLessThan(2);
});

it.each([1, 2])(
  'a wiped host is not ready while the %i other hosts of its shard that have its data are down',
  async (down) => {
    const cluster = await PlacedCluster.started(7, { count: 2, replicas: 3 });
    await cluster.world.pass(2000);
    const [wiped = '', ...others] = cluster
      .hostsOf(3)
      .toSorted((a, b) => +cluster.hostsOf(4).includes(a) - +cluster.hostsOf(4).includes(b));
    const unlisted = cluster.hostsOf(4).find((id) => !cluster.hostsOf(3).includes(id)) as string;
    for (const id of others.slice(0, down)) cluster.world.crash(id);
    for (const id of [wiped, unlisted]) {
      cluster.world.crash(id);
      cluster.wipe(id);
      await cluster.start(id);
      for (let poll = 0; poll < 60; poll++, await cluster.world.pass(100))
        expect(await cluster.isReady(wiped)).toBe(false);
    }
    await cluster.untilReady(unlisted);
    expect((await cluster.failing(wiped))['replica']).toContain('without its data of shard 3');
    expect(await cluster.queryShard(wiped, 4, 'COUNT')).toBe(0);
    for (const id of others.slice(0, down)) await cluster.start(id);
    await cluster.untilReady(wiped);
  },
);
