// Former hosts of a shard start on old copies of their disks. What was written before that is never deleted or overwritten.
import { afterEach, expect, it, vi } from 'vitest';
import type { ShardRecoveryOptions } from '../../../src/index.ts';
import { ShardLineages } from '../../../src/replication/lineage/shard-lineages.ts';
import type { LogStatus } from '../../../src/replication/ports.ts';
import { ShardTargets } from '../../../src/replication/targets/shard-targets.ts';
import { PlacedCluster } from '../../placed-cluster.ts';

afterEach(() => void vi.restoreAllMocks());

/** One shard on the first three nodes, of which n1 and n2 have copies of their disks. */
async function setUp(nodes: number, mainVoters: number, raft: { readonly commandBytesMax?: number } = {}) {
  const config = {
    voters: { expect: mainVoters },
    raft: { snapshotEntries: 20, logTailEntries: 2, ...raft },
  };
  const opened = vi.spyOn(ShardTargets.prototype, 'add');
  const attached = vi.spyOn(ShardLineages.prototype, 'attach');
  const cluster = await PlacedCluster.started(nodes, { count: 1, replicas: 3 }, config);
  const { world } = cluster;
  expect(await cluster.queryShard('n1', 3, 'ADD a 5')).toBe(5);
  await world.pass(1000);
  for (const node of ['n1', 'n2']) world.diskOf(node).backUp();
  const leaders = (): (readonly [LogStatus, ShardTargets])[] =>
    opened.mock.calls.flatMap(([, replica], at) =>
      replica.status().role === 'leader'
        ? [[replica.status(), opened.mock.contexts[at] as ShardTargets]]
        : [],
    );
  const down = new Set<string>();
  const crash = (node: string): void => {
    down.add(node);
    world.crash(node);
  };
  const moveTo = async (...voters: string[]): Promise<void> => {
    await cluster.until(`the hosts are ${voters.join()}`, () => {
      for (const [{ log, membersIndex: index }, targets] of leaders())
        if (targets.of(3)?.current === null)
          targets.of(3)?.accept({ group: 3, log: log ?? '', index, voters });
      // A host that is down keeps its replica.
      const hosts = cluster.hostsOf(3).filter((node) => !down.has(node));
      const hasMoved = leaders().some(
        ([one]) =>
          one.voters.toSorted().join() === voters.join() &&
          one.membersIndex <= one.commitIndex &&
          one.outgoing.length === 0,
      );
      return hosts.join() === voters.join() && (down.size === 0 || hasMoved);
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
  const elect = async (times: number, ...among: string[]): Promise<void> => {
    const termOf = (): number => Math.max(0, ...leaders().map(([{ term }]) => term));
    for (const last = termOf() + times; termOf() < last; await world.pass(20))
      for (const [, replica] of opened.mock.calls) {
        const { leaderId, role } = replica.status();
        const to = among.find((id) => id !== leaderId) as string;
        if (role === 'leader') replica.transferLeadership?.(to, { timeoutMs: 1000 }).catch(() => undefined);
      }
  };
  const recover = async (node: string, options: ShardRecoveryOptions = {}): Promise<void> => {
    const plan = await world.settle(cluster.at(node).planShardRecovery(3, options));
    await world.settle(cluster.at(node).recoverShard(plan, options));
  };
  /** Of the replicas that were opened last. */
  const epochCounts = (): number[] => [
    ...new Set(attached.mock.calls.slice(-2).map(([, , history]) => history().lineage.epochs.length)),
  ];
  return { cluster, world, crash, elect, epochCounts, forksAt, moveTo, recover, revert, start };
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
  await start('n4', 'n5', 'n6');
  await cluster.until('the fork is gone', () => cluster.hostsOf(3).join() === 'n4,n5,n6');
  expect(await cluster.queryShard('n1', 3, 'GET a')).toBe(15);
  expect((await cluster.outcome(cluster.at('n3').removeNode('n2', { timeoutMs: 60_000 }))).code).toBe('ok');
});

it('a fork does not count as a quorum that forbids the recovery of its lost shard', async () => {
  const { cluster, world, moveTo, recover, revert, start } = await setUp(6, 5);
  await moveTo('n4', 'n5', 'n6');
  await world.pass(1000);
  revert();
  for (const node of ['n4', 'n5', 'n6']) world.crash(node);
  await start('n1', 'n2');
  await world.pass(20_000);
  await recover('n3');
  expect(await cluster.queryShard('n3', 3, 'GET a')).toBe(5);
});

it.each([
  ['the intact replica', { from: 'n3' }, 15],
  ['the fork', { from: 'n2' }, 105],
])(
  'after a revert of most current hosts, the operator can recover from %s',
  async (_name, options, total) => {
    const { cluster, world, forksAt, recover, revert, start } = await setUp(3, 3);
    expect(await cluster.queryShard('n3', 3, 'ADD a 10')).toBe(15);
    await world.pass(1000);
    revert();
    world.partition([['n1', 'n2'], ['n3']]);
    await start('n1', 'n2');
    expect(await cluster.queryShard('n1', 3, 'ADD a 100')).toBe(105);
    world.heal();
    await world.pass(10_000);
    for (const node of ['n1', 'n2']) expect(await forksAt(node)).toContain('is set aside');
    await expect(recover('n1')).rejects.toThrow(/fork on n[12] .* n[12] .* belong to it on n3 /);
    await recover('n1', options);
    expect(await cluster.queryShard('n1', 3, 'GET a')).toBe(total);
    expect(await forksAt('n1')).toContain('set aside in set-aside/shard-3.1');
    expect(await forksAt('n3')).toBeUndefined();
  },
);

it('a removed host that returns late does not make a recovery drop the writes of a fork that has moved on', async () => {
  const { cluster, world, crash, forksAt, moveTo, recover, revert, start } = await setUp(4, 3);
  expect(await cluster.queryShard('n3', 3, 'ADD a 10')).toBe(15);
  await world.pass(1000);
  crash('n3');
  revert();
  await start('n1', 'n2');
  expect(await cluster.queryShard('n1', 3, 'ADD a 100')).toBe(105);
  await moveTo('n1', 'n2', 'n4');
  expect(await cluster.queryShard('n1', 3, 'ADD a 100')).toBe(205);
  await start('n3');
  await world.pass(10_000);
  await expect(recover('n1')).rejects.toThrow('its history has forked');
  await recover('n1', { from: 'n1' });
  expect(await cluster.queryShard('n1', 3, 'GET a')).toBe(205);
  expect(await forksAt('n4')).toContain('is set aside');
});

it.each([
  ['deleted after an ordinary move', false, ['n1', 'n2', 'n4'], undefined],
  [
    'set aside if a fork has replaced most of its voters',
    true,
    ['n1', 'n4', 'n5'],
    expect.stringContaining('is set aside'),
  ],
])('a replica that 0.8 has stored is %s', async (_name, forks, voters, problem: unknown) => {
  // Without a wall clock, a leader records no epochs.
  const watch = Reflect.get(ShardLineages.prototype, 'watch');
  const asReleased = vi.spyOn(ShardLineages.prototype, 'watch').mockImplementation(function (
    this: ShardLineages,
    ...given
  ) {
    Object.assign(this, { wallClock: undefined });
    watch.apply(this, given);
  });
  const { cluster, world, crash, forksAt, moveTo, revert, start } = await setUp(5, 3);
  expect(await cluster.queryShard('n3', 3, 'ADD a 10')).toBe(15);
  await world.pass(1000);
  crash('n3');
  if (forks) {
    revert();
    await start('n1', 'n2');
    for (let write = 0; write < 5; write++) await cluster.queryShard('n1', 3, 'ADD a 100');
  }
  asReleased.mockRestore();
  for (const node of ['n1', 'n2', 'n4', 'n5']) world.crash(node);
  await start('n1', 'n2', 'n4', 'n5');
  await moveTo(...voters);
  await start('n3');
  await cluster.until('n3 has no replica', () => !cluster.hostsOf(3).includes('n3'));
  await world.pass(500);
  expect(await forksAt('n3')).toEqual(problem);
  expect(await cluster.queryShard('n1', 3, 'GET a')).toBe(forks ? 505 : 15);
});

it.each([70, 520])('a host that has missed %i elections restores the quorum', async (elections) => {
  const { cluster, world, crash, elect, epochCounts, forksAt, start } = await setUp(3, 3);
  await cluster.leave('n3');
  await cluster.queryShard('n1', 3, 'ADD a 10');
  await elect(elections, 'n1', 'n2');
  crash('n2');
  await start('n3');
  expect(await cluster.queryShard('n3', 3, 'ADD a 1')).toBe(16);
  await start('n2');
  await world.pass(3000);
  expect([await forksAt('n3'), await forksAt('n2')]).toEqual([undefined, undefined]);
  expect(epochCounts()).toEqual([64]);
});

/** A log then keeps at most 80 epochs. */
const fewEpochs = { commandBytesMax: 80 * 128 };

it('a replica that has missed too many elections is set aside and refilled, until the operator deletes it', async () => {
  const { cluster, world, elect, forksAt, start } = await setUp(3, 3, fewEpochs);
  await cluster.leave('n3');
  await cluster.queryShard('n1', 3, 'ADD a 10');
  await elect(90, 'n1', 'n2');
  await start('n3');
  await cluster.until('n3 is refilled', () => cluster.databaseOf('n3', 3).values.get('a') === 15);
  expect(await forksAt('n3')).toContain('set aside in set-aside/shard-3.1');
  await cluster.untilReady('n3');
  cluster.removeDirectory('n3', 'set-aside/shard-3.1');
  await world.pass(31_000);
  expect(await forksAt('n3')).toBeUndefined();
});

it('if the quorum needed that replica, its host names the recovery, which loses nothing', async () => {
  const { cluster, world, crash, elect, forksAt, recover, start } = await setUp(3, 3, fewEpochs);
  await cluster.leave('n3');
  await elect(90, 'n1', 'n2');
  await cluster.queryShard('n1', 3, 'ADD a 10');
  crash('n2');
  await start('n3');
  await world.pass(20_000);
  expect(await forksAt('n3')).toContain('run `cluster recover --shard 3`');
  await recover('n3');
  expect(await cluster.queryShard('n3', 3, 'GET a')).toBe(15);
});

it('a fork that has the configuration of its shard is set aside, although neither can elect a leader', async () => {
  const { cluster, world, forksAt, recover, start } = await setUp(3, 3);
  const nodes = ['n1', 'n2', 'n3'];
  // n3 learns of starts that the copies lack, and so rejects the votes of n1 and n2.
  for (const node of nodes) {
    await start(node);
    await world.pass(3000);
  }
  expect(await cluster.queryShard('n3', 3, 'ADD a 10')).toBe(15);
  await world.pass(1000);
  for (const node of nodes) world.crash(node);
  for (const node of ['n1', 'n2']) {
    const { backup, names } = world.diskOf(node);
    for (const path of ['shards', 'shard-3']) cluster.removeDirectory(node, path);
    const putBack = (path: string): void => {
      names.force(path, backup?.names.get(path) ?? null);
      for (const child of backup?.names.list(path) ?? []) putBack(`${path}/${child}`);
    };
    for (const path of ['shards', 'shard-3']) putBack(path);
  }
  await start('n1', 'n2');
  expect(await cluster.queryShard('n1', 3, 'ADD a 100')).toBe(105);
  await world.pass(1000);
  for (const node of nodes) world.crash(node);
  await start(...nodes);
  await world.pass(15_000);
  for (const node of ['n1', 'n2']) expect(await forksAt(node)).toContain('is set aside');
  expect(await forksAt('n3')).toBeUndefined();
  await recover('n1', { from: 'n3' });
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

it('a follower that has lost its snapshot files is repaired, and harms no other replica', async () => {
  const { cluster, world, forksAt, start } = await setUp(3, 3);
  for (let write = 0; write < 45; write++) await cluster.queryShard('n1', 3, 'ADD a 1');
  await cluster.leave('n3');
  await start('n3');
  await world.pass(3000);
  // The entries that hold the epochs are compacted.
  for (let write = 0; write < 45; write++) await cluster.queryShard('n1', 3, 'ADD a 1');
  await world.pass(2000);
  world.crash('n3');
  cluster.removeDirectory('n3', 'shards/snapshots');
  await start('n3');
  await world.pass(10_000);
  for (const node of ['n1', 'n2', 'n3']) expect(await forksAt(node)).toBeUndefined();
  expect(await cluster.queryShard('n1', 3, 'ADD a 1')).toBe(96);
  await cluster.until('n3 is repaired', () => cluster.databaseOf('n3', 3).values.get('a') === 96);
});
