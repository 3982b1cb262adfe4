// Bootstrap with real nodes on loopback, each with a database.
import { formatAddress, silentLogger } from '@cluster/core';
import { restoreBackup } from '@cluster/raft/node';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { ClusterNetworkManager, type CreateOptions } from '../../../src/node.ts';
import { KvDatabase } from '@cluster/transactions/testing';
import { startNode, TestCluster } from '../../test-cluster.ts';
import { withoutGrowth } from '../../without-growth.ts';

const cluster = new TestCluster(() => ({
  database: new KvDatabase(),
  swim: { probePeriodMs: 200, pingTimeoutMs: 100, suspectTimeoutMs: 1000, gossipPeriodMs: 50 },
}));
afterEach(() => cluster.stop());

const start = cluster.startNode.bind(cluster);

const at = (manager: ClusterNetworkManager): string => formatAddress(manager.gossipAddress);
const read = async (manager: ClusterNetworkManager, key: string): Promise<unknown> =>
  (await manager.query(`GET ${key}`, { consistency: 'linearizable' })).rows[0]?.[0];
const failing = async (manager: ClusterNetworkManager): Promise<Readonly<Record<string, string>>> =>
  Object.fromEntries(
    (await manager.healthCheck()).checks.filter(({ ok }) => !ok).map(({ name, detail }) => [name, detail]),
  );

async function until(what: string, isTrue: () => boolean | Promise<boolean>): Promise<void> {
  for (let tries = 0; !(await isTrue()); tries++) {
    if (tries > 600) throw new Error(`not in 30 s: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

it('three nodes that join one another share one Raft group, and others can be added as replicas', async () => {
  const nodes = await Promise.all(['n2', 'n1', 'n3'].map((id) => start(id)));
  const seeds = nodes.map(at);
  await Promise.all(nodes.map((node) => node.joinCluster(seeds)));
  await Promise.all(nodes.map((node) => node.query(`SET ${node.nodeId} 1`)));
  for (const node of nodes) for (const key of ['n1', 'n2', 'n3']) expect(await read(node, key)).toBe(1);
  expect(nodes.map(({ leadership }) => leadership.isLeader)).toEqual([false, true, false]);
  for (const node of nodes) {
    const { copies = '' } = await failing(node);
    expect(copies).toMatch(/ has the only replica in a cluster of 3 nodes: .*addNode\(\{ id: 'n[23]' \}\)$/);
  }

  const [n2, n1, n3] = nodes as [ClusterNetworkManager, ClusterNetworkManager, ClusterNetworkManager];
  await n1.addNode({ id: 'n2' });
  await n1.addNode({ id: 'n3' });
  await until('n2 has a voter in its log', () => n2.leadership.status().voters.length === 3);
  expect(await failing(n2)).not.toHaveProperty('copies');
  await n1.stop();
  await n3.query('SET after 1');
  expect([await read(n2, 'n1'), await read(n2, 'after')]).toEqual([1, 1]);
});

it('the Raft log that has writes is kept, whichever node joins the other', async () => {
  const [a, b] = [await start('a'), await start('b')];
  await b.query('SET key 1');
  await b.joinCluster(at(a));
  // A call waits until the node has learned of the other log, has discarded its own, and is connected.
  await until('a has heard of the other log', () => !a.leadership.isLeader);
  expect((await a.query('GET key')).rows).toEqual([[1]]);
  expect([b.leadership.isLeader, a.leadership.isLeader]).toEqual([true, false]);
  const c = await start('0');
  await c.joinCluster(at(a));
  expect(await read(c, 'key')).toBe(1);
});

it('two Raft logs that both have writes are not merged, and both nodes report it', async () => {
  const database = new KvDatabase();
  const [a, b] = [await start('a', { voters: ['a'] }), await start('b', { database })];
  await Promise.all([a.query('SET key 1'), b.query('SET key 2')]);
  await expect(b.joinCluster(at(a))).rejects.toMatchObject({
    code: 'MANAGER_VOTERS_REQUIRED',
    message: expect.stringContaining('Cannot join a: that is a different cluster') as string,
  });
  for (const [node, other] of [[a, 'b'] as const, [b, 'a'] as const]) {
    await until(`${node.nodeId} names ${other}`, async () => 'strangers' in (await failing(node)));
    expect((await failing(node))['strangers']).toMatch(new RegExp(`^split brain: .* (on|of) ${other}: `));
  }
  expect([await read(a, 'key'), database.values.get('key')]).toEqual([1, 2]);
  await expect(read(b, 'key')).rejects.toMatchObject({ code: 'MANAGER_SPLIT_BRAIN' });
});

it('a node with a data directory accepts writes immediately, and one that has joined peers waits for them after a restart', async () => {
  withoutGrowth();
  const of = (id: string): CreateOptions => ({ dataDir: cluster.path(id) });
  const first = await start('n1', of('n1'));
  expect(await first.joinCluster([])).toBe(0);
  const second = await start('n2', of('n2'));
  await second.joinCluster(at(first));
  await second.query('SET key 1');
  await Promise.all([first.stop(), second.stop()]);

  const again = await start('n2', of('n2'));
  await expect(again.query('SET key 2', { timeoutMs: 300 })).rejects.toThrow();
  expect(await failing(again)).toHaveProperty('log');
  const holder = await start('n1', of('n1'));
  expect(await read(holder, 'key')).toBe(1);
  await again.joinCluster(at(holder));
  expect(await read(again, 'key')).toBe(1);
});

it('a node without a Raft group is ready unless it has a state machine or sessions', async () => {
  const [cache, replica, server] = await Promise.all([
    startNode({ voters: [] }),
    startNode({ voters: [], stateMachine: new KvDatabase().stateMachine }),
    startNode({ voters: [] }),
  ]);
  server.sessions.serve(() => ({ handle: (request) => request }));
  expect(await failing(cache)).toEqual({});
  for (const node of [replica, server]) expect((await failing(node))['log']).toMatch(/^none, .*addNode\(\)$/);
});

it('nodes that discover one another bootstrap one cluster, in any start order', async () => {
  const ports = [17_946, 17_947, 17_948].map((port) => port + Math.floor(Math.random() * 10_000));
  const seeds = ports.map((port) => `127.0.0.1:${port}`);
  const startAt = (place: number): Promise<ClusterNetworkManager> =>
    start(`n${place}`, { bind: seeds[place] as string, join: ['dns:localhost:1', ...seeds] });
  const first = await startAt(2);
  await until('it says what it has tried', async () =>
    /localhost:1/.test((await failing(first))['log'] ?? ''),
  );
  const others = [await startAt(0), await startAt(1)];
  await first.query('SET key 1', { timeoutMs: 30_000 });
  for (const node of [...others, first]) expect(await read(node, 'key')).toBe(1);
});

it.each(['the old node', 'the new node'])(
  'all state moves to another node when the first is removed at %s and stopped immediately',
  async (place) => {
    const withShard = (): CreateOptions => ({
      shards: [{ name: 'orders', group: 3, database: new KvDatabase() }],
    });
    const old = await start('old', withShard());
    await old.query('SET key 1');
    await old.transactions.run((transaction) => transaction.query('SET order 1', { participant: 'orders' }));
    const { fencingToken } = await old.locks.acquire('job');
    const next = await start('next', { voters: [], ...withShard() });
    await next.joinCluster(at(old));
    await old.addNode({ id: 'next' });
    await (place === 'the old node' ? old : next).removeNode('old');
    await old.stop();
    expect(await read(next, 'key')).toBe(1);
    expect((await next.read('GET order', { group: 3 })).rows).toEqual([[1]]);
    // The control store has moved as well: the new fencing token is higher than the old one.
    expect((await next.locks.acquire('other', { timeoutMs: 20_000 })).fencingToken).toBeGreaterThan(
      fencingToken,
    );
  },
);

it('nodes that are created by address grow to three voters, and survive the loss of the first', async () => {
  vi.stubEnv('XDG_CACHE_HOME', cluster.path());
  onTestFinished(() => void vi.unstubAllEnvs());
  const nodes: ClusterNetworkManager[] = [];
  for (let i = 0; i < 3; i++) {
    const node = await ClusterNetworkManager.create('127.0.0.1:0', {
      database: new KvDatabase(),
      inMemory: true,
      logger: silentLogger,
    });
    cluster.defer(() => node.stop());
    await node.start();
    await (nodes[0] === undefined ? node.query('SET key 1') : node.joinCluster(at(nodes[0])));
    nodes.push(node);
  }
  const [first, , third] = nodes as [ClusterNetworkManager, unknown, ClusterNetworkManager];
  await until('all three vote', () =>
    nodes.every(({ leadership }) => leadership.status().voters.length === 3),
  );
  await first.stop();
  await third.query('SET key 2', { timeoutMs: 30_000 });
  expect(await read(third, 'key')).toBe(2);
});

it('voters that were restored from a backup grant locks with `voters: { expect }`', async () => {
  const source = await start('old', { dataDir: cluster.path('old') });
  await source.query('SET key 1');
  await source.backup(cluster.path('backup'));
  const voters = ['m1', 'm2', 'm3'];
  const nodes: ClusterNetworkManager[] = [];
  for (const nodeId of voters) {
    const dataDir = cluster.path(nodeId);
    await restoreBackup(cluster.path('backup'), { dataDir, nodeId, voters });
    nodes.push(
      await start(nodeId, { dataDir, voters: { expect: 3 }, bootstrap: 'never', join: nodes.map(at) }),
    );
  }
  const last = nodes.at(-1) as ClusterNetworkManager;
  expect((await last.locks.acquire('job', { timeoutMs: 40_000 })).isHeld()).toBe(true);
  expect(await read(last, 'key')).toBe(1);
});
