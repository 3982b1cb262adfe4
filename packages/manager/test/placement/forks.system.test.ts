// Former hosts of a shard start on old copies of their disks. What was written before that is never deleted or overwritten.
import { afterEach, expect, it, vi } from 'vitest';
import type { CompleteStatus } from '../../src/replication/ports.ts';
import { ShardTargets } from '../../src/replication/targets/shard-targets.ts';
import { PlacedCluster } from '../placed-cluster.ts';

afterEach(() => void vi.restoreAllMocks());

/** One shard on the first three nodes, of which n1 and n2 have copies of their disks. */
async function setUp(nodes: number, mainVoters: number) {
  const config = { voters: { expect: mainVoters }, raft: { snapshotEntries: 20, logTailEntries: 2 } };
  const opened = vi.spyOn(ShardTargets.prototype, 'add');
  const cluster = await PlacedCluster.started(nodes, { count: 1, replicas: 3 }, config);
  const { world } = cluster;
  expect(await cluster.queryShard('n1', 3, 'ADD a 5')).toBe(5);
  await world.pass(1000);
  for (const node of ['n1', 'n2']) world.diskOf(node).backUp();
  const leaders = (): (readonly [CompleteStatus, ShardTargets])[] =>
    opened.mock.calls.flatMap(([, replica], at) =>
      replica.status().role === 'leader'
        ? [[replica.status(), opened.mock.contexts[at] as ShardTargets]]
        : [],
    );
  const moveTo = async (...voters: string[]): Promise<void> => {
    await cluster.until(`the hosts are ${voters.join()}`, () => {
      for (const [{ log, membersIndex: index }, targets] of leaders())
        if (targets.of(3)?.current === null)
          targets.of(3)?.accept({ group: 3, log: log ?? '', index, voters });
      return cluster.hostsOf(3).join() === voters.join();
    });
  };
  const revert = (): void => {
    for (const node of ['n1', 'n2']) {
      world.crash(node);
      const disk = world.diskOf(node);
      disk.restore(disk.backup as NonNullable<typeof disk.backup>);
    }
  };
  const start = async (...nodes: string[]): Promise<void> => {
    for (const node of nodes) await cluster.start(node, config);
  };
  const forksAt = async (node: string): Promise<string | undefined> =>
    (await world.settle(cluster.at(node).healthCheck())).checks.find(({ name }) => name === 'forks')?.detail;
  return { cluster, world, forksAt, moveTo, revert, start };
}

it('former hosts learn from the main log that their shard has moved, and do not serve it', async () => {
  const { cluster, world, forksAt, moveTo, revert, start } = await setUp(6, 5);
  await moveTo('n4', 'n5', 'n6');
  expect(await cluster.queryShard('n4', 3, 'ADD a 10')).toBe(15);
  revert();
  for (const node of ['n4', 'n5', 'n6']) world.crash(node);
  await start('n1', 'n2');
  await world.pass(3000);
  expect(await cluster.queryShard('n1', 3, 'ADD a 100', 2000)).toMatch(/^MANAGER_/);
  expect(`${await forksAt('n1')} ${await forksAt('n2')}`).toContain('is not served');
  await start('n4', 'n5');
  await cluster.until('the fork is gone', () => cluster.hostsOf(3).join() === 'n4,n5,n6');
  expect(await cluster.queryShard('n1', 3, 'GET a')).toBe(15);
});

it.each([
  ['that has compacted its log', 60, false],
  ['whose shard has restarted', 1, true],
])('a fork %s is set aside, although the main log was reverted too', async (_name, writes, restarts) => {
  const { cluster, world, forksAt, moveTo, revert, start } = await setUp(5, 3);
  // n3 is a voter in both histories, so the fork's leader sends it entries and snapshots.
  const intact = ['n3', 'n4', 'n5'];
  await moveTo(...intact);
  expect(await cluster.queryShard('n4', 3, 'ADD a 10')).toBe(15);
  revert();
  if (restarts) for (const node of intact) world.crash(node);
  else world.partition([['n1', 'n2'], intact]);
  await start('n1', 'n2');
  for (let write = 1; write <= writes; write++)
    expect(await cluster.queryShard('n1', 3, 'ADD a 100')).toBe(5 + 100 * write);
  if (restarts) await start(...intact);
  else world.heal();
  await cluster.until('the fork is gone', () => cluster.hostsOf(3).join() === intact.join());
  await world.pass(2000);
  expect(intact.map((node) => cluster.databaseOf(node, 3).values.get('a'))).toEqual([15, 15, 15]);
  await start('n2');
  await world.pass(1000);
  for (const node of ['n1', 'n2']) expect(await forksAt(node)).toContain('set aside in set-aside/shard-3.1');
  expect(await forksAt('n3')).toBeUndefined();
});
