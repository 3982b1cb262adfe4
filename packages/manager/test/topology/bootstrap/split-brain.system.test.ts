// Nodes that have met form one cluster: whole nodes in virtual time.
import { describe, expect, it } from 'vitest';
import type { ManagerConfigInput } from '../../../src/generated/options.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';
import { withoutGrowth } from '../../without-growth.ts';

const names = ['n1', 'n2', 'n3'];
const warning =
  'n1: this node could bootstrap a second cluster if it loses its disk: set bootstrap to "never"';

/** Grown from `voters: ['n1']` to three voters, with `key` written. */
async function grown(more: (cluster: SimulatedCluster) => ManagerConfigInput): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(...names);
  for (const name of names)
    await cluster.start(name, { voters: name === 'n1' ? [name] : [], ...more(cluster) });
  for (const id of ['n2', 'n3']) {
    if (more(cluster).join === undefined) await cluster.join(id, 'n1');
    await cluster.world.settle(cluster.at('n1').addNode({ id }));
  }
  expect(await cluster.query('n1', 'SET key 1')).toBe('ok');
  return cluster;
}

const withJoin = (cluster: SimulatedCluster): ManagerConfigInput => ({ join: cluster.seeds(...names) });
const withPeers = ({ world }: SimulatedCluster): ManagerConfigInput => ({
  peers: Object.fromEntries(names.map((name) => [name, `${world.addressOf(name)}:7947`])),
});

describe('the first voter of a grown cluster that has lost its disk', () => {
  it.each([
    ['join', withJoin],
    ['peers', withPeers],
  ])(
    'finds the cluster through `%s`, and neither leads nor grants a lock that is held',
    async (_, config) => {
      const cluster = await grown(config);
      const { world } = cluster;
      expect(cluster.warnings.filter((line) => line.includes('second cluster'))).toEqual([warning]);
      cluster.wipe('n1');
      const lock = await world.settle(cluster.at('n2').locks.acquire('job'));
      await cluster.start('n1');
      const leaders: unknown[] = [];
      cluster.at('n1').onEvent((event) => event.type === 'LeaderChanged' && leaders.push(event.leaderId));
      expect(cluster.at('n1').leadership.isLeader).toBe(false);
      const second = cluster.at('n1').locks.tryAcquire('job');
      second.catch(() => undefined);
      expect(await cluster.query('n1', 'GET key')).toBe(1);
      expect([await world.settle(second.catch(() => null)), lock.isHeld()]).toEqual([null, true]);
      await cluster.until(
        'n1 votes again',
        async () =>
          (await cluster.at('n1').healthCheck()).status === 'healthy' && cluster.voters('n1') === 'n1,n2,n3',
      );
      expect(leaders).not.toContain('n1');
    },
  );

  it('holds no quorum of its own', async () => {
    const cluster = await grown((one) => ({ ...withJoin(one), quorum: {} }));
    cluster.wipe('n1');
    await cluster.start('n1');
    const { quorum } = cluster.at('n1');
    await cluster.until('n1 holds the quorum', () => quorum?.holdsQuorum === true);
    expect(quorum?.roster.members).toEqual(names);
  });

  it('waits with `bootstrap: "never"` while its peers are down, also after a restart', async () => {
    const cluster = await grown(withJoin);
    for (const name of ['n2', 'n3']) cluster.world.crash(name);
    cluster.wipe('n1');
    cluster.warnings.length = 0;
    for (let starts = 0; starts < 2; starts++) {
      await cluster.start('n1', { voters: ['n1'], bootstrap: 'never', ...withJoin(cluster) });
      await cluster.world.pass(8000);
      expect(await cluster.query('n1', 'SET key 2', 1000)).not.toBe('ok');
      expect((await cluster.at('n1').healthCheck()).ready).toBe(false);
    }
    for (const name of ['n2', 'n3']) await cluster.start(name);
    await cluster.until('n1 votes again', () => cluster.voters('n1') === 'n1,n2,n3');
    expect(await cluster.query('n1', 'GET key')).toBe(1);
    expect(cluster.warnings).not.toContain(warning);
  });

  it('fences itself if it has accepted writes before it meets the cluster', async () => {
    const cluster = await grown(() => ({}));
    cluster.wipe('n1');
    cluster.world.partition([['n1'], ['n2', 'n3']]);
    await cluster.start('n1');
    expect(await cluster.query('n1', 'SET key 2')).toBe('ok');
    cluster.world.heal();
    await expect(cluster.join('n1', 'n2')).rejects.toMatchObject({ code: 'MANAGER_VOTERS_REQUIRED' });
    expect([await cluster.query('n1', 'SET key 3'), await cluster.query('n2', 'GET key')]).toEqual([
      'MANAGER_SPLIT_BRAIN',
      1,
    ]);
    await cluster.start('n3');
    await expect(cluster.join('n3', 'n2')).resolves.toBe(1);
    expect(await cluster.query('n3', 'SET key 4')).toBe('ok');
  });
});

describe('the loser of a split brain', () => {
  async function split() {
    const cluster = new SimulatedCluster('a', 'b');
    for (const [i, name] of ['a', 'b'].entries()) {
      await cluster.start(name, {});
      await cluster.query(name, `SET key ${i}`);
    }
    const lock = await cluster.world.settle(cluster.at('b').locks.acquire('job'));
    await expect(cluster.join('b', 'a')).rejects.toMatchObject({ code: 'MANAGER_VOTERS_REQUIRED' });
    return { cluster, lock };
  }

  it('refuses writes, loses its locks and reports no leader, also after a restart while the winner is down', async () => {
    const { cluster, lock } = await split();
    expect([await cluster.query('a', 'SET key 5'), await cluster.query('b', 'SET key 6')]).toEqual([
      'ok',
      'MANAGER_SPLIT_BRAIN',
    ]);
    await cluster.until('the lock is lost', () => !lock.isHeld(), 5000);
    cluster.world.crash('a');
    await cluster.start('b');
    expect(await cluster.query('b', 'SET key 6')).toBe('MANAGER_SPLIT_BRAIN');
    expect(cluster.at('b').leadership.leaderId).toBeNull();
    expect((await cluster.at('b').healthCheck()).reasons.join()).toContain(
      'split brain: this node is fenced in favour of the cluster of a',
    );
  });

  it.each(['returned empty', 'was removed'])('resumes with its data once the winner %s', async (how) => {
    const { cluster } = await split();
    cluster.wipe('a');
    if (how === 'returned empty') await cluster.start('a', { bootstrap: 'never', join: cluster.seeds('b') });
    else {
      await cluster.start('b');
      await cluster.world.settle(cluster.at('b').removeNode('a'));
    }
    await cluster.until('b leads again', () => cluster.at('b').leadership.isLeader);
    expect([await cluster.query('b', 'GET key'), await cluster.query('b', 'SET key 7')]).toEqual([1, 'ok']);
  });
});

describe('nodes with default settings', () => {
  async function joined(): Promise<SimulatedCluster> {
    withoutGrowth();
    const cluster = new SimulatedCluster('z', 'b', 'c', 'a');
    for (const name of ['z', 'b', 'c']) await cluster.start(name, {});
    await cluster.until('b has elected itself', () => cluster.at('b').leadership.isLeader);
    for (const name of ['b', 'c']) await cluster.join(name, 'z');
    await cluster.world.pass(2000);
    return cluster;
  }
  const leaders = (cluster: SimulatedCluster, ...among: readonly string[]): readonly string[] =>
    among.filter((name) => cluster.at(name).leadership.isLeader);

  it('keep the log of the node that was joined, and wait for it while it is paused, as does a newcomer', async () => {
    const cluster = await joined();
    expect(leaders(cluster, 'z', 'b', 'c')).toEqual(['z']);
    expect(cluster.at('b').leadership.status()).toMatchObject({ leaderId: null, term: 1 });
    cluster.world.pause('z');
    await cluster.world.pass(20_000);
    await cluster.start('a', {});
    await cluster.join('a', 'b');
    await cluster.world.pass(10_000);
    expect(leaders(cluster, 'a', 'b', 'c')).toEqual([]);
    cluster.world.resume('z');
    await cluster.until(
      'a write succeeds',
      async () => (await cluster.query('a', 'SET key 1', 1000)) === 'ok',
    );
    expect(leaders(cluster, 'z', 'a', 'b', 'c')).toEqual(['z']);
  });

  it('remember the only voter across their own restarts, and start a later term once it is removed', async () => {
    const cluster = await joined();
    await cluster.query('z', 'SET key 1');
    await cluster.start('z');
    await cluster.world.pass(5000);
    const { term } = cluster.at('z').leadership.status();
    for (const name of ['z', 'b', 'c']) cluster.world.crash(name);
    for (const name of ['b', 'c']) await cluster.start(name);
    await cluster.join('c', 'b');
    await cluster.world.pass(20_000);
    expect(leaders(cluster, 'b', 'c')).toEqual([]);
    expect((await cluster.failing('b'))['log']).toContain('waiting for z');
    await cluster.world.settle(cluster.at('c').removeNode('z'));
    await cluster.until('b leads', () => cluster.at('b').leadership.isLeader);
    expect([term, cluster.at('b').leadership.status().term]).toEqual([2, 3]);
  });

  it('lose the locks of a discarded log before the cluster grants them', async () => {
    const cluster = new SimulatedCluster('a', 'b');
    for (const name of ['a', 'b']) await cluster.start(name, {});
    const locks = await cluster.world.settle(
      Promise.all(['a', 'b'].map((name) => cluster.at(name).locks.acquire('job'))),
    );
    await cluster.join('b', 'a');
    expect(locks.map((lock) => lock.isHeld())).toEqual([true, false]);
  });
});
