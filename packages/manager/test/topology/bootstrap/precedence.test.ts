// Which of two clusters continues when they meet, and how the other one resumes.
import { describe, expect, it } from 'vitest';
import { isOutranked, type LogReport } from '../../../src/topology/bootstrap/precedence.ts';
import { type Peer, votersOf } from '../../../src/topology/bootstrap/survey.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const three = ['m1', 'm2', 'm3'];

async function oneBesideThree(): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster('a', ...three);
  await cluster.start('a', { voters: { expect: 1 } });
  await cluster.startAll(three, { voters: { expect: 3 } });
  await cluster.untilReady('a', ...three);
  // A node that the others have found is ready while its own join still waits to retry.
  await cluster.until('m1 has joined', () => cluster.at('m1').state === 'running.member');
  return cluster;
}

it.each(['write', 'lock'])(
  'three voters that have served nothing lose to one that has served a %s',
  async (use) => {
    const cluster = await oneBesideThree();
    const { world } = cluster;
    const lock = use === 'lock' ? await world.settle(cluster.at('a').locks.acquire('job')) : null;
    if (lock === null) await cluster.query('a', 'SET key 1');
    await expect(cluster.join('m1', 'a')).rejects.toMatchObject({ code: 'MANAGER_VOTERS_REQUIRED' });
    await world.pass(8000);
    expect(lock?.isHeld() ?? true).toBe(true);
    expect(await cluster.query('a', 'SET key 2')).toBe('ok');
    for (const name of three) expect(await cluster.query(name, 'SET key 3')).toBe('MANAGER_SPLIT_BRAIN');
  },
);

it('a fenced voter forwards no call to the voters that are not fenced yet', async () => {
  const cluster = await oneBesideThree();
  const { world } = cluster;
  await cluster.query('a', 'SET key 1');
  for (const name of ['m2', 'm3']) {
    world.cut('a', name);
    world.cut(name, 'a');
  }
  await cluster.join('m1', 'a').catch(() => undefined);
  await world.pass(2000);
  expect(await cluster.query('m1', 'SET key 2')).toBe('MANAGER_SPLIT_BRAIN');
  expect(await cluster.query('m1', 'GET key')).toBe('MANAGER_SPLIT_BRAIN');
  expect(await cluster.query('m2', 'SET other 1')).toBe('ok');
});

it('a fenced cluster refuses to remove a running winner, and resumes as soon as the stopped ones are removed', async () => {
  const cluster = await oneBesideThree();
  for (const name of ['a', 'm1']) await cluster.query(name, `SET ${name} 1`);
  await cluster.join('a', 'm1').catch(() => undefined);
  for (const call of [cluster.at('a').removeNode('m1'), cluster.at('a').addNode({ id: 'm1' })].map((one) =>
    one.catch(({ code }: { readonly code: string }) => code),
  ))
    expect(await cluster.world.settle(call)).toBe('MANAGER_SPLIT_BRAIN');
  expect(await cluster.outcome(cluster.at('m1').addNode({ id: 'a' }))).toMatchObject({
    code: 'MANAGER_VOTERS_REQUIRED',
  });
  // Before gossip has noticed.
  for (const name of three) cluster.world.crash(name);
  for (const name of three) await cluster.world.settle(cluster.at('a').removeNode(name));
  await cluster.untilReady('a');
  expect([await cluster.query('a', 'GET a'), await cluster.query('a', 'SET a 2')]).toEqual([1, 'ok']);
});

describe('a restored cluster', () => {
  const [source, restored, unrelated] = ['c488123456789', 'c48900029b56f', '1000123456789'];
  const claim = (log: string) => ({ type: 'kept', log, isStored: true }) as const;
  const report = (log: string, voters: readonly string[]): LogReport => ({
    nodeId: voters[0] as string,
    claim: claim(log),
    voters,
    learners: [],
    missing: [],
    term: 1,
    hasLeader: true,
    isDiscardable: false,
    hasJoined: false,
  });

  it('loses to its source although it has more voters, and to no other smaller cluster', () => {
    const staging = report(restored, three);
    const outcomes = [source, unrelated]
      .map((log) => report(log, ['n1']))
      .map((other) => [isOutranked(staging, other), isOutranked(other, staging)]);
    expect(outcomes).toEqual([
      [true, false],
      [false, true],
    ]);
  });

  it.each([
    { other: restored, remembered: [] },
    { other: unrelated, remembered: ['n1'] },
  ])('or a newcomer gets no queries from the spares of the source', ({ other, remembered }) => {
    const peer = (id: string, log: string): Peer => ({
      id,
      state: 'alive',
      claim: claim(log),
      expect: 3,
      incarnation: 0,
    });
    const peers = [...three.map((id) => peer(id, other)), peer('n1', source)];
    expect(votersOf({ peers, stored: { holders: [], fencedBy: [], term: 0, voters: remembered } })).toEqual([
      'n1',
    ]);
  });
});
