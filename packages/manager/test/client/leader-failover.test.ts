// What the callers of a cluster with default timeouts see when its leader fails, or is only slow.
import { describe, expect, it } from 'vitest';
import type { PortableClient } from '../../src/client/client.ts';
import { controlMessages } from '../../src/network/messaging/control-messages.ts';
import { PlacedCluster } from '../placed-cluster.ts';
import { simulatedClient } from '../simulated-client.ts';

const shard = 3;
const hosts = ['n1', 'n2', 'n3', 'n4'];
const gateway = 'n5';
const warmUpWrites = 4 * 3 + 1;

/** Without a group, a call is for the default database. */
const on = (group?: number): { group?: number } => (group === undefined ? {} : { group });

type Caller = Pick<PortableClient, 'query'>;

interface Scene {
  readonly cluster: PlacedCluster;
  readonly leader: string;
  readonly callers: Readonly<Record<string, Caller>>;
  /** How many `leaderCheck` requests the clients have sent. */
  readonly checks: () => number;
}

/** Three voters and a gateway. A placed shard has a fourth host to choose from. */
async function start(group?: number, isPlaced = false): Promise<Scene> {
  const cluster = new PlacedCluster({ count: 1, replicas: isPlaced ? 3 : 'all' });
  const nodes = hosts.slice(0, isPlaced ? 4 : 3);
  await cluster.startAll(nodes, { voters: { expect: nodes.length }, raft: {} });
  cluster.shards = { count: 1, replicas: 'all' };
  await cluster.start(gateway, { join: cluster.seeds(...nodes), voters: [], bootstrap: 'never', raft: {} });
  await cluster.untilReady(...nodes, gateway);
  let checks = 0;
  const client = (process: string, known: readonly string[]): Promise<PortableClient> =>
    simulatedClient(cluster, process, known, (messenger) => ({
      ...messenger,
      request: (to, type, ...rest) => {
        if (type === controlMessages.leaderCheck.id) checks++;
        return messenger.request(to, type, ...rest);
      },
    }));
  const callers = {
    client: await client('web', nodes),
    gateway: cluster.at(gateway),
    'client of a gateway': await client('edge', [gateway]),
  };
  for (let round = 0; round < 4; round++)
    for (const caller of Object.values(callers)) {
      await cluster.world.settle(caller.query('ADD k 1', on(group)));
      await cluster.world.settle(caller.query('GET k', on(group)));
      await cluster.world.pass(150);
    }
  const { nodeId: leader } = await cluster.world.settle(callers.client.query('ADD k 1', on(group)));
  return { cluster, leader, callers, checks: () => checks };
}

const others = ({ cluster, leader }: Scene): string[] => cluster.world.nodes.filter((id) => id !== leader);

function cutOff({ cluster: { world }, leader }: Scene, from: readonly string[]): void {
  for (const other of from.filter((id) => id !== leader)) {
    world.cut(leader, other);
    world.cut(other, leader);
  }
}

const faults = {
  frozen: ({ cluster, leader }: Scene) => cluster.world.pause(leader),
  killed: ({ cluster, leader }: Scene) => cluster.world.crash(leader),
  partitioned: (scene: Scene) => scene.cluster.world.partition([[scene.leader], others(scene)]),
  'cut off from the other hosts': (scene: Scene) => cutOff(scene, hosts),
};

/** Makes the calls from every caller. @returns the callers whose slowest call took longer than the limit, with that time. */
async function slowCallers(
  { callers, cluster: { world } }: Scene,
  limitMs: number,
  calls: (caller: Caller) => readonly Promise<unknown>[],
): Promise<string[]> {
  const beganMs = world.nowMs;
  const times = Object.entries(callers).map(async ([name, caller]) => {
    await Promise.all(calls(caller));
    return world.nowMs - beganMs > limitMs ? [`${name}: ${world.nowMs - beganMs} ms`] : [];
  });
  return (await world.settle(Promise.all(times))).flat();
}

describe.each([
  { database: 'the main database', group: undefined, isPlaced: false, idleMs: 0 },
  { database: 'a quiescent main database', group: undefined, isPlaced: false, idleMs: 4300 },
  { database: 'a shard', group: shard, isPlaced: false, idleMs: 0 },
  { database: 'a quiescent placed shard', group: shard, isPlaced: true, idleMs: 4300 },
])('$database', ({ group, idleMs, isPlaced }) => {
  const failed = async (fault: keyof typeof faults): Promise<Scene> => {
    const scene = await start(group, isPlaced);
    await scene.cluster.world.pass(idleMs);
    faults[fault](scene);
    return scene;
  };

  // The extremes meet every fault.
  const isExtreme = isPlaced || (group === undefined && idleMs === 0);
  it.each((isExtreme ? Object.keys(faults) : ['frozen']) as (keyof typeof faults)[])(
    'acknowledges writes and reads within 500 ms after its leader is %s',
    async (fault) => {
      const scene = await failed(fault);
      const calls = (caller: Caller): Promise<unknown>[] =>
        [1, 2, 3, 4].flatMap(() => [caller.query('ADD k 1', on(group)), caller.query('GET k', on(group))]);
      expect(await slowCallers(scene, 500, calls)).toEqual([]);
      // No later call waits long for the former leader.
      for (let round = 0; round < 4; round++) {
        expect(await slowCallers(scene, 350, calls)).toEqual([]);
        await scene.cluster.world.pass(600);
      }
      expect(await scene.cluster.queryShard(gateway, group ?? 0, 'GET k')).toBe(warmUpWrites + 5 * 3 * 4);
    },
  );
});

it('sends a write to the new leader within 150 ms, if it begins after the election', async () => {
  const scene = await start();
  faults.frozen(scene);
  await scene.cluster.world.pass(600);
  expect(await slowCallers(scene, 150, (caller) => [caller.query('ADD k 1')])).toEqual([]);
});

it('does not retry at a killed leader that has succeeded a frozen one', async () => {
  const scene = await start();
  const { world } = scene.cluster;
  const write = () => world.settle(scene.callers['client']!.query('ADD k 1'));
  faults.frozen(scene);
  await write();
  world.resume(scene.leader);
  for (let round = 0; round < 8; round++) await write().then(() => world.pass(700));
  world.crash((await write()).nodeId);
  const crashedMs = world.nowMs;
  await write();
  expect(world.nowMs - crashedMs).toBeLessThan(200);
});

it('goes through a follower if only the link to the leader is broken', async () => {
  const scene = await start();
  const { world } = scene.cluster;
  cutOff(scene, ['web', gateway]);
  for (let round = 0; round < 10; round++) {
    expect(await slowCallers(scene, 500, (caller) => [caller.query('ADD k 1')])).toEqual([]);
    await world.pass(400);
  }
});

it('leaves a frozen gateway for another node', async () => {
  const { cluster } = await start();
  const client = await simulatedClient(cluster, 'app', [gateway, 'n1']);
  await cluster.world.settle(client.query('ADD k 1'));
  cluster.world.pause(gateway);
  expect((await cluster.outcome(client.query('ADD k 1'))).tookMs).toBeLessThan(500);
  expect((await cluster.outcome(client.query('ADD k 1'))).tookMs).toBeLessThan(50);
});

const lastIndex = async ({ callers, cluster }: Scene): Promise<number> =>
  (await cluster.world.settle((callers['client'] as Caller).query('ADD k 1'))).index;

it('appends one entry for each slow write on a healthy leader', async () => {
  const scene = await start();
  const { callers, cluster } = scene;
  const before = await lastIndex(scene);
  for (const node of hosts.slice(0, 3)) {
    const { stateMachine } = cluster.databaseOf(node, 0);
    const apply = stateMachine.apply.bind(stateMachine);
    stateMachine.apply = (...batch) => void cluster.world.after(1500, () => apply(...batch));
  }
  for (const caller of Object.values(callers)) await cluster.world.settle(caller.query('ADD k 1'));
  expect(await lastIndex(scene)).toBe(before + 3 + 1);
});

it('neither resends nor keeps asking when the cluster becomes distant', async () => {
  const scene = await start();
  const { callers, checks, cluster } = scene;
  const before = await lastIndex(scene);
  cluster.setLinks(120);
  const write = async (count: number): Promise<void> => {
    for (let at = 0; at < count; at++)
      for (const caller of Object.values(callers)) await cluster.world.settle(caller.query('ADD k 1'));
  };
  await write(3);
  const settled = checks();
  await write(10);
  expect(checks()).toBe(settled);
  expect(await lastIndex(scene)).toBe(before + 13 * 3 + 1);
});

it('shares its checks among all late calls', async () => {
  const { callers, checks, cluster, leader } = await start();
  const before = checks();
  cluster.world.pause(leader);
  const client = callers['client'] as Caller;
  await cluster.world.settle(Promise.all(Array.from({ length: 200 }, () => client.query('ADD k 1'))));
  expect(checks() - before).toBeLessThanOrEqual(6);
});
