// Whole nodes with a data directory and without `voters`: a new cluster grows to three voters, and no other changes by itself.
import { describe, expect, it } from 'vitest';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = ['a', 'b', 'c', 'd', 'e'];
const marker = '_cluster.growth';

class Cluster extends SimulatedCluster {
  /** The number of voters in each configuration that a node has reported as committed. */
  readonly voterCounts = new Set<number>();

  constructor() {
    super(...names);
  }

  override async start(name: string, config?: ManagerConfigInput): Promise<void> {
    await super.start(name, config);
    this.at(name).onEvent((event) => {
      if (event.type === 'RosterChanged') this.voterCounts.add(event.voters.length);
    });
  }

  /** Starts nodes that join `a`, which itself has no `join`. */
  async add(...added: readonly string[]): Promise<void> {
    for (const name of added) await this.start(name, name === 'a' ? {} : { join: this.seeds('a') });
    await this.untilReady(...added);
  }

  /** The voters and the learners at `a`, after more time than any growth takes. */
  async settled(): Promise<string> {
    await this.world.pass(8000);
    const { nodes } = await this.world.settle(this.at('a').status());
    const learners = nodes.filter(({ health }) => health?.role === 'learner').map(({ id }) => id);
    return [this.voters('a'), ...learners].join(' + ');
  }
}

async function written(...started: readonly string[]): Promise<Cluster> {
  const cluster = new Cluster();
  await cluster.add(...started);
  expect(await cluster.query('a', 'SET x 1')).toBe('ok');
  return cluster;
}

describe('a new cluster', () => {
  it.each(['a', 'c'])('of three nodes keeps its first write at %s if the leader is lost', async (writer) => {
    const cluster = new Cluster();
    await cluster.startAll(['a', 'b', 'c'], {});
    await cluster.world.settle(cluster.at(writer).query('SET x 1', { group: 3, timeoutMs: 20_000 }));
    cluster.wipe('a');
    cluster.world.crash('a');
    const read = cluster.at('b').query('GET x', { group: 3, consistency: 'linearizable' });
    expect((await cluster.world.settle(read)).rows).toEqual([[1]]);
    expect([...cluster.voterCounts]).not.toContain(2);
  });

  it.each([{}, { voters: { expect: 3 }, bootstrap: 'alone' }] as const)(
    'grows without a warning with the settings %j',
    async (config) => {
      const cluster = new Cluster();
      for (const name of ['a', 'b', 'c']) await cluster.start(name, config);
      for (const name of ['b', 'c']) await cluster.join(name, 'a');
      expect([await cluster.settled(), cluster.warnings]).toEqual(['a,b,c', []]);
    },
  );

  it('grows through joinCluster(), and further nodes are gateways', async () => {
    const cluster = new Cluster();
    for (const name of names) await cluster.start(name, {});
    for (const name of names.slice(1)) await cluster.join(name, 'a');
    expect(await cluster.settled()).toBe('a,b,c');
    expect([await cluster.query('e', 'SET x 1'), await cluster.query('d', 'GET x')]).toEqual(['ok', 1]);
  });

  it('of two nodes has one voter and a second replica, and serves while that is down', async () => {
    const cluster = await written('a', 'b');
    expect(await cluster.settled()).toBe('a + b');
    expect((await cluster.failing('a'))['copies']).toContain('1 of 3 expected voters');
    cluster.world.crash('b');
    expect(await cluster.query('a', 'SET x 2')).toBe('ok');
  });

  it.each([
    ['without', []],
    ['with', ['b']],
  ])('of two nodes starts no empty one if its voter, %s `join`, loses its disk', async (_, seeds) => {
    const cluster = await written('a', 'b');
    await cluster.settled();
    cluster.world.crash('a');
    cluster.wipe('a');
    await cluster.start('a', { join: cluster.seeds(...seeds) });
    await cluster.world.pass(15_000);
    expect(await cluster.isReady('a')).toBe(false);
    expect(await cluster.query('a', 'SET x 2', 3000)).not.toBe('ok');
    expect(Object.values(await cluster.failing('b')).join()).toContain('cluster recover');
  });

  it('grows after restarts, also with `bootstrap: "never"`', async () => {
    const cluster = await written('a');
    await cluster.start('a');
    await cluster.add('b');
    await cluster.settled();
    for (const name of ['a', 'b', 'c'])
      await cluster.start(name, { bootstrap: 'never', join: cluster.seeds('a', 'b') });
    expect(await cluster.settled()).toBe('a,b,c');
    expect([...cluster.voterCounts]).not.toContain(2);
  });

  it('passes over a learner that is lost', async () => {
    const cluster = await written('a', 'b');
    await cluster.settled();
    cluster.world.crash('b');
    await cluster.add('c');
    await cluster.world.pass(15_000);
    expect(cluster.voters('a')).toBe('a');
    await cluster.add('d');
    expect(await cluster.settled()).toBe('a,c,d');
  });

  it('adds no node that has yet to delete its own Raft log', async () => {
    const cluster = await written('a');
    await cluster.start('b', {});
    const disk = cluster.world.diskOf('b');
    Object.assign(disk.options, { accessMs: 300, syncMs: 300, stallRate: 0 });
    cluster
      .at('b')
      .joinCluster(cluster.seeds('a'))
      .catch(() => undefined);
    await cluster.until('b is added', () => cluster.infos.includes('a: added non-voting replicas'));
    expect(disk.names.list('')).toContain('joined');
  });

  it('adds a node that has crashed between the deletions of its Raft logs', async () => {
    const cluster = await written('a');
    await cluster.start('b', {});
    await cluster.world.pass(1000);
    const disk = cluster.world.diskOf('b');
    const options = { ...disk.options };
    Object.assign(disk.options, { accessMs: 100, syncMs: 100, stallRate: 0 });
    cluster
      .at('b')
      .joinCluster(cluster.seeds('a'))
      .catch(() => undefined);
    await cluster.until('only the shards remain', () => disk.names.list('records/wal').length === 0);
    cluster.world.crash('b');
    expect(disk.names.list('shards/wal')).toHaveLength(1);
    Object.assign(disk.options, options);
    await cluster.add('b');
    await cluster.world.settle(cluster.at('a').query('SET y 1', { group: 3 }));
    expect(await cluster.settled()).toBe('a + b');
    const read = cluster.at('b').query('GET y', { group: 3, consistency: 'stale' });
    expect((await cluster.world.settle(read)).rows).toEqual([[1]]);
  });

  it('spreads its voters over the datacenters', async () => {
    const cluster = new Cluster();
    const join = cluster.seeds(...names);
    for (const [at, name] of names.entries())
      await cluster.start(name, { join, datacenter: ['x', 'x', 'y', 'y', 'z'][at] });
    await cluster.untilReady(...names);
    expect(await cluster.settled()).toBe('a,c,e');
  });

  it('gives no vote to a node without a data directory, a database or a shard, or with `voters: []`', async () => {
    const cluster = await written('a');
    cluster.inMemory.add('b');
    cluster.createOptions = (name) => ({ c: { database: undefined }, d: { shards: [] } })[name] ?? {};
    await cluster.add('b', 'c', 'd');
    await cluster.start('e', { join: cluster.seeds('a'), voters: [] });
    expect(await cluster.settled()).toBe('a');
  });

  it('leaves a non-voting replica and a removed node as the operator has them', async () => {
    const cluster = await written('a', 'b');
    await cluster.world.settle(cluster.at('b').addNode({ id: 'b' }, { voter: false }));
    await cluster.add('c');
    expect(await cluster.settled()).toBe('a + b + c');
    await cluster.world.settle(cluster.at('a').removeNode('c'));
    await cluster.start('a');
    await cluster.add('d');
    expect(await cluster.settled()).toBe('a + b + d');
    await cluster.add('e');
    expect(await cluster.settled()).toBe('a,d,e + b');
  });

  it('forms from two pairs that have met before they were used', async () => {
    const cluster = new Cluster();
    for (const name of ['a', 'b', 'c', 'd']) await cluster.start(name, {});
    await cluster.join('b', 'a');
    await cluster.join('d', 'c');
    await cluster.world.pass(8000);
    await cluster.join('c', 'a');
    await cluster.untilReady('a', 'b', 'c', 'd');
    await cluster.world.pass(8000);
    expect(cluster.at('a').survives().nodes).toBe(1);
  });
});

describe('a seed without `join` that returns with an empty disk', () => {
  async function wiped(...started: readonly string[]): Promise<Cluster> {
    const cluster = await written(...started);
    await cluster.settled();
    cluster.world.crash('a');
    cluster.wipe('a');
    await cluster.world.pass(20_000);
    cluster.world.partition([['a'], started.slice(1)]);
    await cluster.start('a');
    return cluster;
  }

  it('serves its first read and write from the cluster that redials it', async () => {
    const cluster = await wiped('a', 'b', 'c');
    cluster.world.after(200, () => cluster.world.heal());
    const calls = ['GET x', 'SET y 2'].map((sql) => cluster.at('a').query(sql));
    const [read] = await cluster.world.settle(Promise.all(calls));
    expect([read?.rows, await cluster.query('b', 'GET y')]).toEqual([[[1]], 2]);
  });

  it('serves alone after 1.5 s, which its learner then refuses to follow', async () => {
    const cluster = await wiped('a', 'b');
    const startedMs = cluster.world.nowMs;
    const early = cluster.at('a').query('GET x', { timeoutMs: 500 });
    await expect(cluster.world.settle(early)).rejects.toThrow('name the node in `voters`');
    const write = await cluster.outcome(cluster.at('a').query('SET x 2'));
    expect([write.code, Math.round((cluster.world.nowMs - startedMs) / 250) * 250]).toEqual(['ok', 1500]);
    cluster.world.heal();
    await cluster.world.pass(8000);
    expect([await cluster.isReady('b'), await cluster.query('b', 'GET x')]).toEqual([
      false,
      'MANAGER_SPLIT_BRAIN',
    ]);
    expect((await cluster.failing('b'))['strangers']).toContain('cluster recover');
    expect(cluster.warnings).toContain(
      'b: split brain: the voters of this replica now run a different cluster',
    );
    cluster.world.crash('b');
    cluster.wipe('b');
    await cluster.add('b');
    expect([await cluster.settled(), await cluster.query('b', 'GET x')]).toEqual(['a + b', 2]);
  });
});

describe('a stored configuration stays', () => {
  it('if an earlier release has bootstrapped it', async () => {
    const cluster = await written('a');
    cluster.world.crash('a');
    cluster.removeDirectory('a', marker);
    await cluster.add('a', 'b', 'c');
    expect(await cluster.settled()).toBe('a');
  });

  it('once its voter has run with `voters`', async () => {
    const cluster = await written('a');
    await cluster.start('a', { voters: ['a'] });
    await cluster.add('a', 'b', 'c');
    expect(await cluster.settled()).toBe('a');
  });

  it('if an operator has added or removed voters', async () => {
    const cluster = await written('a', 'b', 'c');
    await cluster.add('d', 'e');
    for (const id of ['d', 'e']) await cluster.world.settle(cluster.at('a').addNode({ id }));
    await cluster.world.pass(12_000);
    expect(await cluster.settled()).toBe('a,b,c,d,e');
    for (const id of ['e', 'd', 'c', 'b']) await cluster.world.settle(cluster.at('a').removeNode(id));
    for (const name of ['b', 'c']) {
      cluster.world.crash(name);
      cluster.wipe(name);
    }
    await cluster.add('a', 'b', 'c');
    expect(await cluster.settled()).toBe('a');
  });
});
