// How a node searches for its seeds and for lost voters: the released timings, messages and races, on whole nodes in virtual time.
import { Swim } from '@cluster/swim';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = ['a', 'b', 'c'];
const voters = { expect: 3 };
const backoff = [250, 500, 1000, 2000, 4000, 5000, 5000];
/** With this timeout, an attempt is one round of gossip. */
const oneRound = { joinTimeoutMs: 100, joinRetryMs: 100 };

afterEach(() => void vi.restoreAllMocks());

interface Round {
  readonly seeds: readonly string[];
  readonly beganMs: number;
  endedMs: number;
}

/** Records the rounds of gossip in which a node contacts addresses. */
function roundsOf(cluster: SimulatedCluster, name: string): Round[] {
  const rounds: Round[] = [];
  // oxlint-disable-next-line typescript/unbound-method -- it is applied to its own instance
  const { join } = Swim.prototype;
  vi.spyOn(Swim.prototype, 'join').mockImplementation(function (this: Swim, ...args) {
    const joined = join.apply(this, args);
    if (this.self.name !== name) return joined;
    const round = { seeds: [...(args[0] as readonly string[])], beganMs: cluster.world.nowMs, endedMs: NaN };
    const end = (): void => void (round.endedMs = cluster.world.nowMs);
    rounds.push(round);
    joined.then(end, end);
    return joined;
  });
  return rounds;
}

const pausesOf = (rounds: readonly Round[]): number[] =>
  rounds.slice(1).map(({ beganMs }, at) => Math.round(beganMs - (rounds[at] as Round).endedMs));

const problemsOf = async (cluster: SimulatedCluster, name: string): Promise<string> =>
  Object.values(await cluster.failing(name)).join('\n');

describe('the search for the seeds', () => {
  it('starts immediately, and backs off from 250 ms to 5 s', async () => {
    const cluster = new SimulatedCluster('a', 'down');
    const rounds = roundsOf(cluster, 'a');
    await cluster.start('a', { voters, join: cluster.seeds('down'), ...oneRound });
    expect(rounds).toHaveLength(1);
    await cluster.until('eight attempts', () => rounds.length === 8, 200_000);
    expect(pausesOf(rounds)).toEqual(backoff);
  });

  it('says what it has tried, until a seed answers', async () => {
    const cluster = new SimulatedCluster('a', 'b');
    const [seed] = cluster.seeds('b');
    await cluster.start('a', { voters, join: cluster.seeds('b') });
    expect(await problemsOf(cluster, 'a')).toContain(`found yet: no node has answered yet at ${seed}`);
    await cluster.world.pass(40_000);
    expect(await problemsOf(cluster, 'a')).toContain(
      `found yet: ${seed}: Could not join through any of the seeds ${seed}`,
    );
    await cluster.start('b', { voters });
    await cluster.world.pass(10_000);
    expect(await problemsOf(cluster, 'a')).not.toContain('found yet');
  });

  it('continues while only this node answers', async () => {
    const cluster = new SimulatedCluster('a');
    const rounds = roundsOf(cluster, 'a');
    await cluster.start('a', { voters, join: cluster.seeds('a') });
    await cluster.world.pass(30_000);
    expect(await problemsOf(cluster, 'a')).toContain(
      `only this node answers at ${cluster.seeds('a').join()}`,
    );
    expect(rounds.length).toBeGreaterThan(5);
  });

  it('ends at a refusal, which it logs once and keeps reporting', async () => {
    const cluster = new SimulatedCluster('a', 'x');
    const rounds = roundsOf(cluster, 'a');
    await cluster.start('x', { voters: ['x'], clusterName: 'other' });
    await cluster.start('a', { voters, join: cluster.seeds('x') });
    await cluster.world.pass(60_000);
    expect(rounds).toHaveLength(1);
    const [seed] = cluster.seeds('x');
    const refusal = `Failed to join any seed: ${seed}: it has a different label.`;
    expect(cluster.warnings.filter((line) => line.startsWith('a: '))).toEqual([
      expect.stringContaining(`a: SWIM_LABEL_MISMATCH: ${refusal}`),
    ]);
    expect(await problemsOf(cluster, 'a')).toContain(`no other node found yet: ${seed}: ${refusal}`);
  });

  it('of a member of a cluster asks once, and does not report a seed of a different cluster', async () => {
    const cluster = new SimulatedCluster('d', 'e', 'x');
    await cluster.start('x', { voters: ['x'], clusterName: 'other' });
    const rounds = roundsOf(cluster, 'd');
    await cluster.start('e', { voters: ['e'], join: cluster.seeds('d'), joinRetryMs: 10 });
    // So that `e` has joined it before its search begins.
    cluster.world.slow('d', 50);
    await cluster.start('d', { voters: ['e'], join: cluster.seeds('x') });
    cluster.world.slow('d', 0);
    await cluster.world.pass(20_000);
    expect(rounds.map(({ seeds }) => seeds)).toEqual([cluster.seeds('x')]);
    expect(cluster.infos).not.toContain('d: this node is joining a cluster');
    expect(cluster.warnings.filter((line) => line.startsWith('d: '))).toEqual([]);
    expect(await cluster.failing('d')).toEqual({});
  });

  it('continues without a complaint at a node that knows only another new node', async () => {
    const cluster = new SimulatedCluster('a', 'b', 'down');
    const rounds = roundsOf(cluster, 'a');
    await cluster.start('a', { voters, join: cluster.seeds('down'), ...oneRound });
    await cluster.start('b', { voters, join: cluster.seeds('a') });
    await cluster.until('eight attempts', () => rounds.length === 8, 200_000);
    expect(pausesOf(rounds)).toEqual(backoff);
    expect(await problemsOf(cluster, 'a')).not.toContain('found yet');
    expect(cluster.infos.filter((line) => line === 'a: this node is joining a cluster')).toHaveLength(1);
  });

  it.each([
    ['stop', 'an attempt', {}],
    ['stop', 'a pause', oneRound],
    ['leave', 'an attempt', {}],
    ['leave', 'a pause', oneRound],
  ] as const)('ends with %s() during %s', async (call, during, settings) => {
    const cluster = new SimulatedCluster('a', 'down');
    const rounds = roundsOf(cluster, 'a');
    await cluster.start('a', { voters, join: cluster.seeds('down'), ...settings });
    const state = during === 'a pause' ? 'running.alone' : 'running.joining';
    await cluster.until(during, () => rounds.length > 2 && cluster.at('a').state === state);
    const before = rounds.length;
    await cluster.world.settle(cluster.at('a')[call]());
    await cluster.world.pass(60_000);
    expect(rounds).toHaveLength(before);
    expect(cluster.warnings.filter((line) => line.includes('MANAGER_'))).toEqual([]);
  });
});

describe('the search for lost voters', () => {
  /** Three voters leave, and only `a` starts again, with these seeds. */
  async function restartedAlone(join: readonly string[] = []): Promise<[SimulatedCluster, Round[]]> {
    const cluster = new SimulatedCluster(...names, 'down');
    for (const name of names) await cluster.start(name, { voters: names, leaveQuorumWaitMs: 0 });
    for (const name of ['b', 'c']) await cluster.join(name, 'a');
    await cluster.untilReady(...names);
    for (const name of names) await cluster.leave(name);
    const rounds = roundsOf(cluster, 'a');
    await cluster.start('a', { voters: names, leaveQuorumWaitMs: 0, join: cluster.seeds(...join) });
    return [cluster, rounds];
  }

  it('contacts their stored addresses after 250 ms, backs off to 5 s, and says why it fails', async () => {
    const [cluster, rounds] = await restartedAlone();
    const startedMs = cluster.world.nowMs;
    await cluster.until('seven attempts', () => rounds.length === 7, 200_000);
    expect((rounds[0] as Round).beganMs - startedMs).toBeCloseTo(250, -2);
    expect(pausesOf(rounds)).toEqual(backoff.slice(1));
    expect(rounds[0]?.seeds.toSorted()).toEqual(cluster.seeds('b', 'c'));
    expect(await problemsOf(cluster, 'a')).toContain(
      '1 of 3 voters reachable, 2 needed; no other node found yet: SWIM_JOIN_FAILED: Failed to join any seed',
    );
  });

  it('ends with a majority, and starts again with the shortest pause', async () => {
    const [cluster, rounds] = await restartedAlone();
    await cluster.world.pass(30_000);
    await cluster.start('b');
    await cluster.untilReady('a', 'b');
    await cluster.world.pass(15_000);
    rounds.length = 0;
    await cluster.world.pass(15_000);
    expect(rounds).toEqual([]);
    await cluster.leave('b');
    await cluster.until('three attempts', () => rounds.length === 3);
    expect(pausesOf(rounds)).toEqual([500, 1000]);
  });

  it('does not wait for the search for the seeds, and leaves the seeds to it', async () => {
    const [cluster, rounds] = await restartedAlone(['down']);
    await cluster.world.pass(400);
    expect(cluster.at('a').state).toBe('running.joining');
    const contacted = new Set(rounds.map(({ seeds }) => seeds.toSorted().join()));
    expect(contacted).toEqual(new Set([cluster.seeds('down').join(), cluster.seeds('b', 'c').join()]));
  });

  it('includes the seeds once this node has known another', async () => {
    const cluster = new SimulatedCluster('a', 'gateway');
    await cluster.start('a', { voters: ['a'] });
    await cluster.start('gateway', { voters: [], join: cluster.seeds('a') });
    await cluster.untilReady('gateway');
    await cluster.world.pass(1000);
    const rounds = roundsOf(cluster, 'gateway');
    await cluster.leave('a');
    await cluster.world.pass(60_000);
    expect(rounds.at(-1)?.seeds).toEqual(cluster.seeds('a'));
    expect((rounds.at(-1) as Round).beganMs).toBeGreaterThan(cluster.world.nowMs - 20_000);
  });

  it.each(['stop', 'leave'] as const)('ends with %s()', async (call) => {
    const [cluster, rounds] = await restartedAlone();
    await cluster.until('two attempts', () => rounds.length === 2);
    await cluster.world.settle(cluster.at('a')[call]());
    await cluster.world.pass(60_000);
    expect(rounds).toHaveLength(2);
  });
});
