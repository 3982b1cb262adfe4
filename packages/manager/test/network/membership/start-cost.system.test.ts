// Counts the work of nodes that start together, at two cluster sizes. Virtual time makes the counts exact.
import { Swim } from '@cluster/swim';
import { afterEach, expect, it, vi } from 'vitest';
import type { AllMetrics } from '../../../src/index.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

afterEach(() => void vi.restoreAllMocks());

async function startCost(size: number) {
  const names = Array.from({ length: size }, (_, at) => `n${100 + at}`);
  const cluster = new SimulatedCluster(...names);
  cluster.hasDatabase = false;
  cluster.setLinks(20);
  const members = vi.spyOn(Swim.prototype, 'members');
  const setTags = vi.spyOn(Swim.prototype, 'setTags');
  const config = { voters: { expect: 5 }, join: cluster.seeds(...names.slice(0, 3)) };
  for (const name of names) await cluster.start(name, config);
  await cluster.world.pass(20_000);
  const visited = members.mock.results.reduce(
    (sum, { value }) => sum + (value as readonly unknown[]).length,
    0,
  );
  const tagChanges = setTags.mock.calls.length;
  vi.restoreAllMocks();

  for (const name of names) {
    expect(await cluster.isReady(name)).toBe(true);
    expect(cluster.at(name).getAliveMembers()).toHaveLength(size);
  }
  const perNode = (of: (metrics: AllMetrics) => number | undefined) =>
    names.reduce((sum, name) => sum + (of(cluster.at(name).getAllMetrics()) ?? NaN), 0) / size;
  return {
    /** How often a node has walked the whole member list. */
    scans: visited / size ** 2,
    tagChanges: tagChanges / size,
    connections: perNode(({ communication }) => communication['active_connections']),
    messages: perNode(({ communication }) => communication['messages_sent']),
  };
}

it('a node of a large cluster starts with no more scans, tag changes, connections and messages than one of a small cluster', async () => {
  const [small, large] = [await startCost(16), await startCost(64)];
  // A large cluster is scanned at longer intervals, and not for each change.
  expect(large.scans).toBeLessThan(0.8 * small.scans);
  // Two tags at the start, and the voters' claims. No gateway announces that it waits for the first leader.
  expect(large.tagChanges).toBeLessThan(2.5);
  // One to each voter and one for the join, counted at both ends.
  expect(large.connections).toBeLessThanOrEqual(12);
  expect(large.messages).toBeLessThan(small.messages);
});

it('the spares of a large cluster do not connect to a node that restarts, nor all at once to a new voter', async () => {
  const names = Array.from({ length: 30 }, (_, at) => `n${100 + at}`);
  const cluster = new SimulatedCluster(...names);
  cluster.hasDatabase = false;
  const config = { voters: { expect: 3 }, join: cluster.seeds(...names.slice(0, 3)) };
  for (const name of names) await cluster.start(name, config);
  await cluster.world.pass(15_000);
  const connections = (name: string) => cluster.at(name).getAllMetrics().communication['peers_connected'];

  // Its Raft log takes a while to open, so it gossips without a claim.
  Object.assign(cluster.world.diskOf('n129').options, { accessMs: 50 });
  await cluster.start('n129');
  await cluster.world.pass(5000);
  expect(connections('n129')).toBeLessThanOrEqual(5);

  await cluster.world.settle(cluster.at('n100').addNode({ id: 'n120' }));
  await cluster.world.pass(1500);
  expect(connections('n120')).toBeLessThan(22);
  await cluster.world.pass(4000);
  expect(connections('n120')).toBe(29);
});
