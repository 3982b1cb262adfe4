// A stall extends the timeouts that it interrupts, and no later ones.
import { expect, test } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];

class PausedCluster extends SimulatedCluster {
  override hasDatabase = false;
  names: readonly string[] = [];

  static async of(size: number): Promise<PausedCluster> {
    const names = Array.from({ length: size }, (_, at) => `n${at + 1}`);
    const cluster = Object.assign(new PausedCluster(...names), { names });
    for (const name of names) {
      await cluster.start(name, { voters, join: cluster.seeds('n1'), raft: { quiesce: false } });
      cluster.at(name).onMessage('Custom', () => undefined);
    }
    await cluster.untilReady(...names);
    await cluster.world.pass(3000);
    return cluster;
  }

  leader(among = voters): string | undefined {
    return among.find((name) => this.at(name).leadership.status().leaderId === name);
  }

  /** Pauses all nodes. The `late` ones resume 100 ms after the others. */
  async pause(ms: number, late: readonly string[] = []): Promise<void> {
    for (const name of this.names) this.world.pause(name);
    await this.world.pass(ms);
    for (const name of this.names) if (!late.includes(name)) this.world.resume(name);
    await this.world.pass(100);
    for (const name of late) this.world.resume(name);
    await this.world.pass(500);
  }

  broadcast() {
    return this.at('n1').broadcastMessage({ kind: 'Custom', topic: 'x' }, { timeoutMs: 30_000 });
  }
}

test('13 nodes replace a frozen leader within 500 ms after a pause of 650 ms', async () => {
  const cluster = await PausedCluster.of(13);
  await cluster.pause(650);
  const old = cluster.leader() as string;
  cluster.world.pause(old);
  await cluster.world.pass(499);
  expect(cluster.leader(voters.filter((name) => name !== old))).toBeDefined();
});

test.each([0, 650])(
  'a broadcast to 13 nodes waits 2 s for a frozen one after a pause of %i ms',
  async (ms) => {
    const cluster = await PausedCluster.of(13);
    await cluster.pause(ms);
    cluster.world.pause('n13');
    const sent = cluster.broadcast();
    expect((await cluster.outcome(sent)).tookMs).toBeCloseTo(2000, -1);
    expect((await sent).failed).toMatchObject([{ nodeId: 'n13', error: { code: 'MANAGER_PEER_LOST' } }]);
  },
);

test.each(['leader', 'followers'])(
  'a pause of all nodes causes no election (last to resume: %s)',
  async (last) => {
    const cluster = await PausedCluster.of(3);
    const { leaderId, term } = cluster.at('n1').leadership.status();
    await cluster.pause(
      650,
      voters.filter((name) => (name === leaderId) === (last === 'leader')),
    );
    expect(cluster.at('n1').leadership.status()).toMatchObject({ leaderId, term });
  },
);

test('a broadcast does not count a stall of its sender against a slow node', async () => {
  const cluster = await PausedCluster.of(3);
  cluster.world.pause('n3');
  const sent = cluster.broadcast();
  await cluster.world.pass(1400);
  await cluster.pause(650, ['n3']);
  expect((await cluster.world.settle(sent)).delivered.toSorted()).toEqual(['n2', 'n3']);
});

test('a simulated node reports its stall', async () => {
  const cluster = await PausedCluster.of(3);
  await cluster.pause(2000);
  expect((await cluster.failing('n1'))['eventLoop']).toContain('event loop delay');
});

test.each([
  [0, true],
  [10, false],
])('with %i of 13 nodes dead, a leader that misses its quorum stays ready: %s', async (dead, isReady) => {
  const cluster = await PausedCluster.of(13);
  for (const name of cluster.names.slice(13 - dead)) cluster.world.crash(name);
  const leader = cluster.leader() as string;
  await cluster.until(
    'the deaths are known',
    () => cluster.at(leader).getAliveMembers().length === 13 - dead,
  );
  // Suspected members still count.
  if (dead > 0) await cluster.world.pass(30_000);
  for (const name of voters) if (name !== leader) cluster.world.pause(name);
  await cluster.world.pass(350);
  expect((await cluster.failing(leader))['leader']).toContain('lost contact');
  expect(await cluster.isReady(leader)).toBe(isReady);
});
