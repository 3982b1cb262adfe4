// A host deletes a replica that has moved away, and only then.
import { diskError } from '@cluster/core';
import { afterEach, expect, it, vi } from 'vitest';
import { HostedReplica } from '../../../src/replication/hosting/hosted-replica.ts';
import type { ShardFiles } from '../../../src/replication/hosting/ports.ts';
import { ShardHost } from '../../../src/replication/hosting/shard-host.ts';
import { ShardTargets } from '../../../src/replication/targets/shard-targets.ts';
import { PlacedCluster } from '../../placed-cluster.ts';

afterEach(() => void vi.restoreAllMocks());

/** Five main voters, and one shard on the first three. No planner has a reason to move it. */
async function setUp(nodes = 5) {
  const opened = vi.spyOn(ShardTargets.prototype, 'add');
  const starts = vi.spyOn(ShardHost.prototype, 'start');
  const closes = vi.spyOn(HostedReplica.prototype, 'close');
  const cluster = await PlacedCluster.started(nodes, { count: 1, replicas: 3 }, { voters: { expect: 5 } });
  expect(await cluster.queryShard('n1', 3, 'ADD a 5')).toBe(5);
  const hosts = (): string => cluster.hostsOf(3).join();
  expect(hosts()).toBe('n1,n2,n3');
  const moveTo = (...voters: string[]): Promise<void> =>
    cluster.until(`the voters are ${voters.join()}`, () =>
      opened.mock.calls.some(([group, replica], at) => {
        const { commitIndex, log, membersIndex: index, role, voters: now } = replica.status();
        if (role !== 'leader') return false;
        if (now.toSorted().join() === voters.join()) return index <= commitIndex;
        const target = (opened.mock.contexts[at] as ShardTargets).of(group);
        if (target?.current === null) target.accept({ group, log: log ?? '', index, voters });
        return false;
      }),
    );
  return {
    cluster,
    world: cluster.world,
    closes,
    hosts,
    moveTo,
    hostOf: (number: number) => [...new Set(starts.mock.contexts)][number - 1] as ShardHost,
    untilHosts: (wanted: string) => cluster.until(`the hosts are ${wanted}`, () => hosts() === wanted),
  };
}

it('a replica that has moved away is deleted, and can return and vote', async () => {
  const { cluster, world, closes, moveTo, untilHosts } = await setUp();
  cluster.warnings.length = 0;
  await moveTo('n1', 'n2', 'n4');
  await untilHosts('n1,n2,n4');
  expect(await cluster.queryShard('n3', 3, 'ADD a 1')).toBe(6);
  await moveTo('n2', 'n3', 'n4');
  await untilHosts('n2,n3,n4');
  expect(closes).toHaveBeenCalledTimes(2);
  expect(cluster.warnings.filter((line) => line.includes('wiped'))).toEqual([]);
  world.crash('n2');
  expect(await cluster.queryShard('n3', 3, 'ADD a 1')).toBe(7);
});

it('a host that has missed its removal keeps its replica running until all three voters are healthy', async () => {
  const { cluster, world, closes, hosts, moveTo, untilHosts } = await setUp();
  world.crash('n3');
  await moveTo('n1', 'n2', 'n4');
  world.crash('n4');
  await cluster.start('n3');
  await world.pass(12_000);
  expect([hosts(), closes.mock.calls.length]).toEqual(['n1,n2,n3,n4', 0]);
  await cluster.start('n4');
  await untilHosts('n1,n2,n4');
});

it('a replica reopens if a voter fails after the dry run', async () => {
  const { cluster, world, closes, hostOf, hosts, moveTo } = await setUp();
  Object.assign(cluster.databaseOf('n3', 3), { released: async () => world.crash('n4') });
  await moveTo('n1', 'n2', 'n4');
  await world.pass(12_000);
  expect([hosts(), hostOf(3).stateOf(3), closes.mock.calls.length]).toEqual(['n1,n2,n3,n4', 'open', 1]);
  expect(cluster.databaseOf('n3', 3).values.get('a')).toBe(5);
});

it('a node that stops during an attempt keeps its replica, and deletes it after its restart', async () => {
  const { cluster, world, hosts, moveTo, untilHosts } = await setUp();
  const released = vi.fn(async () => void cluster.at('n3').stop());
  Object.assign(cluster.databaseOf('n3', 3), { released });
  await moveTo('n1', 'n2', 'n4');
  await cluster.until('n3 has stopped', () => cluster.at('n3').state === 'stopped', 4000);
  await world.pass(1000);
  expect([hosts(), released.mock.calls.length]).toEqual(['n1,n2,n3,n4', 1]);
  await cluster.start('n3');
  await untilHosts('n1,n2,n4');
});

it('an empty replica that no leader adds is deleted, also if removing its files fails at first', async () => {
  const { cluster, world, hostOf, hosts, untilHosts } = await setUp();
  const { directories }: ShardFiles = hostOf(5).files;
  vi.spyOn(directories, 'remove').mockRejectedValueOnce(diskError('DISK_TOO_MANY_FILES', 'No descriptors.'));
  await world.settle(hostOf(5).open(3));
  expect(hosts()).toBe('n1,n2,n3,n5');
  await untilHosts('n1,n2,n3');
  expect(cluster.warnings).toContain('n5: cannot delete a replica that was removed from its shard');
});

it('a replica that has campaigned in a later term is deleted after the next election', async () => {
  const { closes, moveTo, untilHosts } = await setUp();
  const terms: number[] = [];
  closes.mockRestore();
  const close = Reflect.get(HostedReplica.prototype, 'close');
  vi.spyOn(HostedReplica.prototype, 'close').mockImplementation(async function (this: HostedReplica) {
    const position = await close.call(this);
    terms.push(position?.term ?? 0);
    return position && { ...position, term: (terms[0] ?? 0) + 1 };
  });
  await moveTo('n1', 'n2', 'n4');
  await untilHosts('n1,n2,n4');
  expect(terms).toHaveLength(2);
});

it('former hosts that start on old copies of their disks do not serve the shard', async () => {
  const { cluster, world, moveTo, untilHosts } = await setUp(6);
  const filesOf = (node: string, path: string): (readonly [string, Uint8Array])[] => {
    const { names } = world.diskOf(node);
    const file = names.get(path);
    if (typeof file === 'object') return [[path, new Uint8Array(file.current.read(0, file.current.length))]];
    return names.list(path).flatMap((name) => filesOf(node, path === '' ? name : `${path}/${name}`));
  };
  await world.pass(1000);
  const copies = new Map(['n1', 'n2'].map((node) => [node, filesOf(node, '')]));
  await moveTo('n4', 'n5', 'n6');
  await untilHosts('n4,n5,n6');
  expect(await cluster.queryShard('n4', 3, 'ADD a 10')).toBe(15);
  // Without three healthy voters, the old replicas are not deleted.
  world.crash('n6');
  for (const [node, files] of copies) {
    world.crash(node);
    cluster.wipe(node);
    for (const [path, bytes] of files) world.diskOf(node).writeFile(path, bytes);
  }
  for (const node of copies.keys()) await cluster.start(node);
  for (const total of [15, 115]) {
    expect(await cluster.queryShard('n1', 3, 'GET a')).toBe(total);
    await cluster.queryShard('n2', 3, 'ADD a 100');
    expect(await cluster.queryShard('n4', 3, 'GET a')).toBe(total + 100);
    await world.pass(5000);
  }
  await cluster.start('n6');
  await world.pass(5000);
  for (const node of ['n1', 'n3', 'n6']) expect(await cluster.queryShard(node, 3, 'GET a')).toBe(215);
});
