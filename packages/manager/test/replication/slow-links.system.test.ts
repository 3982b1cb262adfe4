// Whole nodes with default timeouts, on links with a high latency and a limited bandwidth.
import { Transport } from '@cluster/transport';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { ManagerConfigInput } from '../../src/generated/options.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];
const mebi = 1024 * 1024;

const leaderOf = (cluster: SimulatedCluster, among = voters): string | undefined =>
  among.find((name) => cluster.at(name).leadership.isLeader);
const termsOf = (cluster: SimulatedCluster): readonly number[] =>
  voters.map((name) => cluster.at(name).leadership.status().term);
const others = (name: string): string[] => voters.filter((voter) => voter !== name);

async function formed(
  roundTripMs: number,
  megabits = Infinity,
  raft: ManagerConfigInput['raft'] = {},
): Promise<{ readonly cluster: SimulatedCluster; readonly leader: string }> {
  const cluster = new SimulatedCluster(...voters, 'n4');
  cluster.setLinks(roundTripMs, megabits);
  for (const name of voters) await cluster.start(name, { voters, raft, datacenter: name });
  for (const name of others('n1')) await cluster.join(name, 'n1');
  await cluster.until('a leader', () => leaderOf(cluster) !== undefined);
  await cluster.world.pass(5000);
  return { cluster, leader: leaderOf(cluster) as string };
}

/** Blocks the leader, so that no closed connection announces its failure. @returns the time until another one leads. */
async function failoverMs(cluster: SimulatedCluster, leader: string): Promise<number> {
  const { world } = cluster;
  const startMs = world.nowMs;
  world.block(leader, true);
  while (leaderOf(cluster, others(leader)) === undefined && world.nowMs < startMs + 20_000)
    await world.pass(10);
  const tookMs = world.nowMs - startMs;
  expect(cluster.at(leader).leadership.isLeader).toBe(false);
  return tookMs;
}

/** @returns a function that counts the messages of at least this size that any node has posted since. */
function countLargeMessages(bytesMin: number): () => number {
  const post = vi.spyOn(Transport.prototype, 'post');
  onTestFinished(() => post.mockRestore());
  return () => post.mock.calls.filter(([, , bytes]) => bytes.length >= bytesMin).length;
}

const store = (cluster: SimulatedCluster, at: string, bytes: number): Promise<unknown> =>
  cluster.query(at, `SET photo ${'x'.repeat(bytes)}`);

describe.each([
  { roundTripMs: 100, megabits: 20, bytes: 2 * mebi, failoverMsMax: 1000 },
  { roundTripMs: 400, megabits: 20, bytes: 2 * mebi, failoverMsMax: 3200 },
  { roundTripMs: 2, megabits: 2, bytes: mebi / 2, failoverMsMax: 1000 },
])('a link of $roundTripMs ms and $megabits Mbit/s', ({ roundTripMs, megabits, bytes, failoverMsMax }) => {
  it('carries large writes of the leader and of a follower without an election', async () => {
    const { cluster, leader } = await formed(roundTripMs, megabits);
    const terms = termsOf(cluster);
    const changes: unknown[] = [];
    for (const name of voters)
      cluster.at(name).onEvent((event) => {
        if (event.type === 'LeaderChanged') changes.push(event);
      });
    const copies = countLargeMessages(bytes);
    for (const at of [leader, others(leader)[0] as string])
      expect(await store(cluster, at, bytes)).toBe('ok');
    await cluster.world.pass(2000);
    // Both writes go to both followers, and the second is forwarded first. Nothing is retransmitted.
    expect(copies()).toBe(5);
    expect([termsOf(cluster), changes, leaderOf(cluster)]).toEqual([terms, [], leader]);
  });

  it('does not hide a leader that fails during a large write', async () => {
    const { cluster, leader } = await formed(roundTripMs, megabits);
    cluster
      .at(leader)
      .query(`SET photo ${'x'.repeat(bytes)}`)
      .catch(() => undefined);
    await cluster.world.pass(400);
    expect(await failoverMs(cluster, leader)).toBeLessThan(failoverMsMax);
    expect(await store(cluster, others(leader)[0] as string, 10)).toBe('ok');
  });
});

describe('election timeouts', () => {
  it('stay short on a LAN', async () => {
    const { cluster, leader } = await formed(1);
    expect(await failoverMs(cluster, leader)).toBeLessThan(350);
  });

  it('stay as the user has set them', async () => {
    const { cluster, leader } = await formed(200, Infinity, { electionTimeoutMinMs: 250 });
    cluster.world.block(leader, true);
    await cluster.world.pass(450);
    expect(others(leader).map((name) => cluster.at(name).leadership.leaderId)).toContain(null);
  });

  it('follow a link that becomes slow, and fast again', async () => {
    const { cluster, leader } = await formed(1);
    cluster.setLinks(700);
    expect(await failoverMs(cluster, leader)).toBeLessThan(12_000);
    cluster.world.block(leader, false);
    cluster.setLinks(1);
    await cluster.world.pass(10_000);
    expect(await failoverMs(cluster, leaderOf(cluster) as string)).toBeLessThan(350);
  });

  it('let a leaving leader hand over in one election at 400 ms', async () => {
    const { cluster, leader } = await formed(400);
    const { term } = cluster.at(leader).leadership.status();
    await cluster.world.settle(cluster.at(leader).leave());
    await cluster.world.pass(1000);
    expect(cluster.at(leaderOf(cluster, others(leader)) as string).leadership.status().term).toBe(term + 1);
  });
});

it('a new node catches up over a slow link without a flood of retransmissions, and is promoted', async () => {
  const { cluster, leader } = await formed(1);
  for (let i = 0; i < 6; i++) await cluster.query(leader, `SET k${i} ${'x'.repeat(mebi / 8)}`);
  const terms = termsOf(cluster);
  const far = { delayMinMs: 200, delayMeanMs: 202, bytesPerSecond: 250_000 };
  for (const name of voters) {
    cluster.world.setLink(name, 'n4', far);
    cluster.world.setLink('n4', name, far);
  }
  await cluster.start('n4', { voters: [], raft: {} });
  await cluster.join('n4', leader);
  const copies = countLargeMessages(mebi / 8);
  await cluster.world.settle(cluster.at(leader).addNode({ id: 'n4' }, { timeoutMs: 60_000 }));
  await cluster.until('four voters', () => cluster.voters('n4') === 'n1,n2,n3,n4');
  // The probe is sent again if a heartbeat is acknowledged before it is on the disk.
  expect([6, 7]).toContain(copies());
  expect(termsOf(cluster)).toEqual(terms);
});
