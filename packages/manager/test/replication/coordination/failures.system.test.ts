// Real sockets and Raft logs on loopback: what callers get when the nodes that sessions and transactions depend on fail.
// `failure-table.test.ts` has every row, in virtual time.
import { counter } from '@cluster/sessions/testing';
import { decode, encode, rejection, until } from '@cluster/sim/testing';
import { KvDatabase } from '@cluster/transactions/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { ClusterEvent } from '../../../src/index.ts';
import type { ClusterNetworkManager } from '../../../src/node.ts';
import { TestCluster } from '../../test-cluster.ts';

const cluster = new TestCluster((dataDir) => ({
  dataDir,
  database: new KvDatabase(),
  // A lease that lapses on a busy machine would lose its backup replicas.
  coordination: { nodeLeases: 'always', leaseTtlMs: 1500 },
}));
const events: ClusterEvent[] = [];

beforeAll(async () => {
  // Both are needed for a majority.
  await cluster.start(['v', 'w']);
  await cluster.join('x');
  node('v').onEvent((event) => events.push(event));
});
afterAll(() => cluster.stop());

const node = (nodeId: string): ClusterNetworkManager => cluster.node(nodeId);

/** Stops abruptly: its lease is left for the other nodes to expire. */
const crash = (nodeId: string): Promise<void> => node(nodeId).stop();

async function told<T extends ClusterEvent['type']>(
  type: T,
  isMeant: (event: Extract<ClusterEvent, { type: T }>) => boolean = () => true,
): Promise<Extract<ClusterEvent, { type: T }>> {
  const isIt = (event: ClusterEvent): event is Extract<ClusterEvent, { type: T }> =>
    event.type === type && isMeant(event as Extract<ClusterEvent, { type: T }>);
  await until(() => events.some(isIt), `${type} is told`);
  return events.find(isIt) as Extract<ClusterEvent, { type: T }>;
}

const call = async (id: string): Promise<string> =>
  decode(await node('v').sessions.call(id, encode('1'), { timeoutMs: 20_000 }));

describe('the failure of', () => {
  test("a session's owner: calls wait and resume on the backup replica, and nothing is lost", async () => {
    for (const nodeId of ['v', 'x']) node(nodeId).sessions.serve(counter);
    let id = 'cart';
    expect(await call(id)).toBe('1');
    for (let n = 1; (await node('v').sessions.get(id))?.ownerId !== 'x'; n++)
      expect(await call((id = `cart-${n}`))).toBe('1');
    await crash('x');
    expect(await call(id)).toBe('2');
    expect(await told('FailoverStarted')).toMatchObject({ nodeId: 'x', planned: false });
    await told('SlotMoved', ({ from, to }) => from === 'x' && to === 'v');
    const { sessions, lost } = await told('FailoverCompleted');
    expect([sessions > 0, lost]).toEqual([true, 0]);
  });

  test("the control store's majority: sessions and transactions are refused until it is back, and stale reads continue", async () => {
    const v = node('v');
    await v.query('SET a 1');
    const leaderless = told('LeaderChanged', ({ leaderId, term }) => leaderId === null && term > 0);
    await crash('w');
    // Its lease stays valid for a while.
    while (v.getAllMetrics().failover['life_held'] === 1)
      await new Promise((resolve) => setTimeout(resolve, 20));
    const refused = await Promise.all([
      rejection(v.sessions.call('cart', encode('1'), { timeoutMs: 500 })),
      rejection(v.transactions.begin({ timeoutMs: 500 })),
    ]);
    expect(refused).toMatchObject([{ code: 'MANAGER_SESSION_TIMEOUT' }, { code: 'MANAGER_LIFE_LOST' }]);
    expect((await v.query('GET a', { consistency: 'stale' })).rows).toEqual([[1]]);
    await leaderless;
    await cluster.join('w');
    expect(Number(await call('cart'))).toBeGreaterThan(1);
    await (await v.transactions.begin({ timeoutMs: 20_000 })).commit();
  });
});

test('an unknown node name gives an error that says so', async () => {
  const v = node('v');
  const options = { timeoutMs: 300 };
  const refused = await Promise.all([
    rejection(v.sendMessage('nobody', { kind: 'Custom', topic: 'hello' }, options)),
    rejection(v.measureBandwidth('nobody')),
    rejection(v.sessions.migrate('cart', 'nobody', options)),
    rejection(v.addNode({ id: 'nobody' }, options)),
  ]);
  expect(refused).toMatchObject([
    { code: 'TRANSPORT_PEER_UNKNOWN' },
    { code: 'HEALTH_TRAIN_IMPOSSIBLE' },
    { code: 'MANAGER_NODE_UNSUITABLE' },
    { code: 'TRANSPORT_PEER_UNKNOWN' },
  ]);
});
