/** One broken link, a voter that dies, and a change of role block no call at the other nodes. */
import { decode, encode } from '@cluster/sim/testing';
import { describe, expect, it } from 'vitest';
import type { SimulatedCluster } from '../simulated-cluster.ts';
import { addToBoth, clusterWithEveryRole, leaderOf, serveCounters, voters } from './every-role.ts';

const controlStore = 2;
const everyone = [...voters, 'learner', 'spare', 'gateway'];
const timeoutMs = 20_000;

function cut({ world }: SimulatedCluster, a: string, b: string): void {
  world.cut(a, b);
  world.cut(b, a);
}

const followerOf = (cluster: SimulatedCluster, group: number): string =>
  voters.find((name) => name !== leaderOf(cluster, group)) as string;

const valueAt = async (
  cluster: SimulatedCluster,
  name: string,
  key: string,
  group: number,
): Promise<unknown> =>
  (await cluster.world.settle(cluster.at(name).read(`GET ${key}`, { group }))).rows[0]?.[0];

describe('with a broken link to the leader of the control store', () => {
  it.each(['follower', 'learner', 'spare'])('a %s releases its lock, and acquires it again', async (role) => {
    const cluster = await clusterWithEveryRole();
    const { world } = cluster;
    const holder = role === 'follower' ? followerOf(cluster, controlStore) : role;
    const lock = await world.settle(cluster.at(holder).locks.acquire('job'));
    cut(cluster, holder, leaderOf(cluster, controlStore));
    const [, taken] = await world.settle(
      Promise.all([lock.release(), cluster.at('gateway').locks.acquire('job', { timeoutMs })]),
    );
    const again = cluster.at(holder).locks.acquire('job', { timeoutMs });
    await world.pass(500);
    await world.settle(taken.release());
    expect((await world.settle(again)).fencingToken).toBeGreaterThan(taken.fencingToken);
  });
});

describe('with a broken link between a follower and its leader', () => {
  it('every node completes writes and transactions, each exactly once', async () => {
    const cluster = await clusterWithEveryRole();
    cut(cluster, followerOf(cluster, 3), leaderOf(cluster, 3));
    await cluster.world.settle(
      Promise.all(
        everyone.map(async (name) => {
          await cluster.at(name).query('ADD write 1', { timeoutMs });
          await cluster.at(name).propose(encode('ADD write 1'), { group: 3, timeoutMs });
          await addToBoth(cluster.at(name), 'both', timeoutMs);
        }),
      ),
    );
    for (const name of ['learner', 'spare', 'gateway'])
      for (const group of [0, 3])
        expect([
          await valueAt(cluster, name, 'write', group),
          await valueAt(cluster, name, 'both', group),
        ]).toEqual([6, 6]);
  });

  it('a third node calls sessions whose owner and backup replica cannot reach each other', async () => {
    const cluster = await clusterWithEveryRole();
    const callAll = (): Promise<string[]> =>
      cluster.world.settle(
        Promise.all(
          Array.from({ length: 100 }, async (_, at) =>
            decode(await cluster.at('gateway').sessions.call(`cart-${at}`, encode(''), { timeoutMs })),
          ),
        ),
      );
    await callAll();
    cut(cluster, followerOf(cluster, controlStore), leaderOf(cluster, controlStore));
    expect(new Set(await callAll())).toEqual(new Set(['2']));
    expect(new Set(await callAll())).toEqual(new Set(['3']));
  });
});

it('a transaction at a spare is retried when the voter that ran its statements dies', async () => {
  const cluster = await clusterWithEveryRole();
  await cluster.world.settle(addToBoth(cluster.at('spare'), 'a'));
  let attempts = 0;
  const run = cluster.at('spare').transactions.run(
    async (transaction) => {
      await transaction.query('ADD a 1', { participant: 'stock' });
      if (++attempts === 1) cluster.world.crash(leaderOf(cluster, 3));
      await transaction.query('ADD a 1', { participant: 'stock' });
    },
    { timeoutMs: 30_000 },
  );
  await cluster.world.settle(run);
  expect(attempts).toBeGreaterThan(1);
  expect(await valueAt(cluster, 'spare', 'a', 3)).toBe(3);
});

it('calls at a node that is removed and added again all succeed, each exactly once', async () => {
  const cluster = await clusterWithEveryRole();
  const manager = cluster.at('learner');
  const state = { isOver: false };
  const repeat = async (call: () => Promise<unknown>): Promise<number> => {
    let count = 0;
    for (; !state.isOver; count++) await Promise.all([call(), cluster.world.wait(5)]);
    return count;
  };
  const changeRole = async (): Promise<void> => {
    await cluster.world.wait(200);
    await cluster.at('n1').removeNode('learner');
    await cluster.world.wait(500);
    await cluster.at('n1').addNode({ id: 'learner' }, { voter: false });
    await cluster.world.wait(500);
    state.isOver = true;
  };
  const [writes, proposals, transactions] = await cluster.world.settle(
    Promise.all([
      repeat(() => manager.query('ADD write 1')),
      repeat(() => manager.propose(encode('ADD write 1'), { group: 3 })),
      repeat(() => addToBoth(manager, 'both').then(() => cluster.world.wait(100))),
      repeat(() => manager.read('GET write', { group: 3 })),
      repeat(() => manager.query('GET write', { consistency: 'linearizable' })),
      repeat(async () => (await manager.locks.acquire('job', { timeoutMs })).release()),
      changeRole(),
    ]),
  );
  expect([
    await valueAt(cluster, 'n1', 'write', 0),
    await valueAt(cluster, 'n1', 'write', 3),
    await valueAt(cluster, 'n1', 'both', 3),
  ]).toEqual([writes, proposals, transactions]);
});

it('a rolling restart continues after nodes that hold no shard', async () => {
  const cluster = await clusterWithEveryRole();
  const restarted: string[] = [];
  const restart = async ({ id }: { readonly id: string }): Promise<void> => {
    if (id.startsWith('n')) throw new Error('a voter is next');
    await cluster.at(id).leave();
    await cluster.at(id).stop();
    cluster.world.crash(id);
    cluster.world.restart(id);
    await cluster.at(id).start();
    serveCounters(cluster.at(id));
    restarted.push(id);
  };
  const all = cluster.at('n1').rollingRestart({ restart, soakMs: 100, timeoutMs: 30_000 });
  await expect(cluster.world.settle(all)).rejects.toThrow('a voter is next');
  expect(restarted).toEqual(['gateway', 'learner', 'spare']);
});
