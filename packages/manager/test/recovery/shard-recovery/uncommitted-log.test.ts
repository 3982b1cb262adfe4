import { Raft } from '@cluster/raft';
import { expect, it, onTestFinished, vi } from 'vitest';
import { PlacedCluster } from '../../placed-cluster.ts';

it('sets aside the replica of a first leader that was replaced before it committed its log ID', async () => {
  const cluster = new PlacedCluster({ count: 1, replicas: 3, replaceAfterMs: 1000 });
  const { world } = cluster;
  const names = ['n1', 'n2', 'n3', 'n4'];
  let first = '';
  const start = Raft.start.bind(Raft);
  const spy = vi.spyOn(Raft, 'start').mockImplementation(async (...args) => {
    const raft = await start(...args);
    raft.onEvent((event) => {
      if (first !== '' || event.groupId !== 3 || event.type !== 'RoleChanged' || event.role !== 'leader')
        return;
      first = raft.status().nodeId;
      world.partition([[first], names.filter((id) => id !== first)]);
      world.after(100, () => world.crash(first));
    });
    return raft;
  });
  onTestFinished(() => spy.mockRestore());
  await cluster.startAll(names, { voters: { expect: 3 } });
  await cluster.until('it is replaced', () => cluster.infos.some((line) => line.endsWith('moved a replica')));
  world.heal();
  await cluster.start(first);
  await cluster.until('its replica is gone', () => !cluster.hostsOf(3).includes(first));
  expect(world.diskOf(first).names.files()).toContain('set-aside/shard-3.1/replica.json');
  await cluster.queryShard(first, 3, 'ADD a 1');
  expect(await cluster.queryShard(first, 3, 'GET a')).toBe(1);
});
