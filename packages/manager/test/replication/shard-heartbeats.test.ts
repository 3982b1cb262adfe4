import { beforeAll, expect, it } from 'vitest';
import { PlacedCluster } from '../placed-cluster.ts';

const names = ['n1', 'n2', 'n3'];
let cluster: PlacedCluster;

beforeAll(async () => {
  // A leadership transfer would wake a shard up.
  const config = { raft: {}, maxStalenessMs: 5000, leadership: { balance: false }, trace: { steps: 0 } };
  cluster = await PlacedCluster.started(3, { count: 3, replicas: 3 }, config);
  await cluster.world.pass(2000);
});

const running = (): string[] => names.filter((name) => cluster.world.isUp(name));

/** The sum of a Raft counter of one group on these nodes. */
function counter(name: string, group: number, nodes = running()): number {
  return nodes
    .flatMap((node) => cluster.at(node).prometheus().split('\n'))
    .filter((line) => line.startsWith(`cluster_raft_${name}_total`) && line.includes(`group="${group}"`))
    .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

async function leaderOf(group: number): Promise<string> {
  const { shards = [] } = await cluster.world.settle(cluster.at(running()[0] ?? '').status());
  return shards.find((shard) => shard.group === group)?.leaderId ?? '';
}

async function messagesPerWrite(group: number): Promise<number> {
  const [leader, before] = [await leaderOf(group), counter('messages_sent', group)];
  for (let write = 0; write < 5; write++) {
    await cluster.world.settle(cluster.at(leader).query('SET a 1', { group }));
    await cluster.world.pass(600);
  }
  return (counter('messages_sent', group) - before) / 5;
}

it('a shard sends no heartbeats between two writes', async () => {
  await messagesPerWrite(3);
  expect(await messagesPerWrite(3)).toBe(8);
});

it('an idle shard serves stale reads on every node without waking up', async () => {
  const before = counter('messages_sent', 4);
  for (let read = 0; read < 12; read++) {
    await cluster.world.pass(500);
    for (const name of names)
      await cluster.world.settle(
        cluster.at(name).read('COUNT', { group: 4, consistency: 'stale', timeoutMs: 50 }),
      );
  }
  expect(counter('messages_sent', 4) - before).toBeLessThanOrEqual(4 * 7);
});

it('a leader that freezes after a write is replaced after an election timeout', async () => {
  const leader = await leaderOf(3);
  const others = names.filter((name) => name !== leader);
  const before = counter('elections', 3, others);
  await cluster.world.settle(cluster.at(leader).query('SET a 2', { group: 3 }));
  await cluster.world.pass(200);
  cluster.world.pause(leader);
  await cluster.world.pass(400);
  expect(counter('elections', 3, others)).toBe(before + 1);
  cluster.world.crash(leader);
});

it('a dead host does not bring the heartbeats back', async () => {
  await messagesPerWrite(3);
  expect(await messagesPerWrite(3)).toBeLessThanOrEqual(6);
});
