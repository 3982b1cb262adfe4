/** Runs `docs/examples/partitioned` from the packed packages. `partitioned.night.test.ts` has more data and more faults. */
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { installExample, PartitionedCluster, type Placement } from './partitioned/cluster.ts';
import { Hosts, placed } from './partitioned/hosts.ts';
import { expectHalfEach, replaceNode, Workload } from './partitioned/scenario.ts';
import { packTimeoutMs, type Project } from './testing.ts';

let project: Project;

beforeAll(async () => {
  project = await installExample();
  return () => project.remove();
}, packTimeoutMs);

/** After a snapshot install, LevelDB keeps the replaced values until its next compaction, which would make the sizes depend on timing. */
async function compact(directory: string): Promise<void> {
  const { ClassicLevel } = createRequire(join(project.directory, 'package.json'))('classic-level');
  for (const name of readdirSync(directory, { recursive: true, encoding: 'utf8' })) {
    if (basename(name) !== 'CURRENT') continue;
    const db = new ClassicLevel(join(directory, dirname(name)), { keyEncoding: 'buffer' });
    await db.open();
    await db.compactRange(Buffer.of(0), Buffer.of(255, 255));
    await db.close();
  }
}

it(
  'keeps every acknowledged key while nodes die and join, and stores half of the data on each',
  { timeout: 900_000 },
  async () => {
    // With so short a Raft log, the partitions move as snapshots.
    const cluster = await PartitionedCluster.form(project, [
      '--replace-after-ms',
      '3000',
      '--log-bytes',
      '131072',
    ]);
    const workload = new Workload(cluster);
    await cluster.settle();
    await workload.fill(12 * 2 ** 20);
    await replaceNode(cluster, workload);
    const ids = [...cluster.running];
    // Every quorum now includes a replica of the rack whose partitions have moved.
    await cluster.kill('n1', 'n2');
    await workload.verify();
    await cluster.kill(...cluster.running);
    for (const id of ids) await compact(cluster.path(id, 'partitions/groups'));
    expectHalfEach(cluster, workload, 'partitions/groups', ids);
  },
);

describe('a replica that the assignment omits', { timeout: 300_000 }, () => {
  it.each([
    ['an older assignment', placed('abc'), 'abc'],
    ['the first assignment', placed('abc', ''), 'abc'],
    ['a new assignment with other nodes', placed('ghi', ''), 'ghi'],
  ])('hands its data over after a restore of %s', async (_name, restored, ids) => {
    const hosts = await Hosts.withValue(project);
    await hosts.settle(placed('def'), 'def');
    await hosts.stop('def');
    await hosts.settle(restored, ids);
    expect(await hosts.values(ids)).toEqual(['value', 'value', 'value']);
  });

  it('is kept if the partition was bootstrapped again while its hosts were down', async () => {
    const hosts = await Hosts.withValue(project);
    hosts.down = 'abc';
    await hosts.settle(placed('def', ''), 'def');
    // Only the log ID must tell the two apart.
    await hosts.overtake('def', 'a');
    hosts.down = '';
    await hosts.follow(placed('def'), 5);
    expect(await hosts.values('abc')).toEqual(['value', 'value', 'value']);
  });

  it('is kept, and keeps running, while it is a member', async () => {
    const hosts = await Hosts.withValue(project);
    const before = hosts.replica('c');
    await hosts.follow(placed('abd'), 3, 'c');
    expect(hosts.replica('c') === before).toBe(true);
  });

  it('is kept until three voters have its data', async () => {
    const hosts = await Hosts.withValue(project);
    await hosts.settle(placed('abd'), 'abd', 'abd');
    await hosts.stop('d');
    await hosts.follow(placed('abd'), 3, 'c');
    expect(hosts.stored()).toBe('abcd');
    await hosts.settle(placed('abd'), 'abd');
  });

  it('is kept if it is added again just before it stops', async () => {
    const hosts = await Hosts.withValue(project);
    await hosts.settle(placed('abd'), 'abd', 'abd');
    hosts.onConfirmed = () => hosts.settle(placed('abc'), 'abc', 'abc');
    await expect
      .poll(() => hosts.follow(placed('abd'), 1, 'c').then(() => hosts.replica('c') === undefined), {
        timeout: 240_000,
      })
      .toBe(true);
    expect(hosts.stored()).toBe('abcd');
  });
});

describe('the planner', () => {
  interface Planner {
    plan(
      current: readonly Placement[],
      nodes: readonly object[],
      isLost: (id: string) => boolean,
    ): Placement[];
  }

  /** Completes all moves until none is planned. A node's rack is its first letter. */
  async function converge(start: readonly Placement[], alive: string, dead = '') {
    const planner = (await import(join(project.directory, 'partitioned/placement.js'))) as Planner;
    const nodes = `${alive} ${dead}`
      .trim()
      .split(' ')
      .map((id) => ({ id, rack: id[0], state: dead.includes(id) ? 'Dead' : 'Alive' }));
    const placements = [...start];
    for (let moves = 0; moves < 200;) {
      const updates = planner.plan(placements, nodes, (id) => dead.includes(id));
      const load = (id: string): number => placements.filter(({ voters }) => voters.includes(id)).length;
      if (updates.length === 0) return { placements, moves, loads: nodes.map(({ id }) => load(id)) };
      for (const update of updates)
        placements[update.groupId] = { ...update, voters: update.wanted, hosts: update.wanted };
      moves += updates.length;
    }
    throw new Error('The planner keeps moving partitions.');
  }

  it('gives a new node half of its rack, and moves nothing else', async () => {
    const { placements } = await converge([], 'a1 b1 c1');
    expect(await converge(placements, 'a1 b1 c1 c2')).toMatchObject({ moves: 12, loads: [24, 24, 12, 12] });
  });

  it("spreads a lost node's replicas over all others if each has its own rack", async () => {
    const { placements } = await converge([], 'a1 b1 c1 d1 e1 f1');
    const { loads } = await converge(placements, 'a1 b1 c1 d1 e1', 'f1');
    expect(loads.toSorted((a, b) => a - b)).toEqual([0, 14, 14, 14, 15, 15]);
  });

  it('never puts two replicas into one rack, even if a whole rack is lost', async () => {
    const { placements } = await converge([], 'a1 a2 b1 b2 c1 c2');
    expect(await converge(placements, 'a1 a2 b1 b2', 'c1 c2')).toMatchObject({ moves: 0 });
    expect(await converge([], 'a1 a2 b1 b2')).toMatchObject({ placements: [] });
  });
});
