// A replica whose rows differ, although its pages are intact, is outvoted and repaired, whichever role it has.
import type { ClusterEvent } from '@cluster/manager';
import { startCluster, type TestCluster } from '@cluster/manager/testing/cluster';
import { expect, it, vi } from 'vitest';
import { sqlite } from '../src/node.ts';

const voters = ['a', 'b', 'c'];
const patiently = { timeout: 50_000, interval: 20 };
const balance = 'SELECT balance FROM accounts';

async function startReplica(cluster: TestCluster, nodeId: string) {
  const database = sqlite({ dir: cluster.path(nodeId) });
  const { stateMachine } = database;
  const apply = stateMachine.apply.bind(stateMachine);
  const node = { database, events: [] as ClusterEvent[], hasBadMemory: false };
  // As a bit flip in memory would, after the Raft log's checksum has been verified.
  stateMachine.apply = (batch, done) => {
    const flipped = (command: Uint8Array) =>
      Buffer.from(Buffer.from(command).toString('latin1').replace('(1000)', '(9000)'), 'latin1');
    const entries = batch.entries.map((entry) => ({ ...entry, command: flipped(entry.command) }));
    apply(node.hasBadMemory ? { ...batch, entries } : batch, done);
  };
  const manager = await cluster.startNode(nodeId, { voters, database });
  void (async () => {
    for await (const event of manager.events()) if (event.type.startsWith('Replica')) node.events.push(event);
  })();
  return Object.assign(node, { manager });
}

it.each(['leader', 'follower'])(
  'a %s that has diverged is repaired, and no other replica is',
  async (role) => {
    const cluster = await startCluster();
    const nodes = await Promise.all(voters.map((nodeId) => startReplica(cluster, nodeId)));
    const { host, port } = nodes[0]!.manager.gossipAddress;
    await Promise.all(nodes.slice(1).map(({ manager }) => manager.joinCluster(`${host}:${port}`)));
    await nodes[0]!.manager.query('CREATE TABLE accounts (balance)', { timeoutMs: 50_000 });
    const withRole = (wanted: string) => () =>
      nodes.find(({ manager }) => manager.leadership.status().role === wanted);
    const [leader, wrong] = [
      await vi.waitUntil(withRole('leader'), patiently),
      await vi.waitUntil(withRole(role), patiently),
    ];
    wrong.hasBadMemory = true;
    await leader.manager.query('INSERT INTO accounts VALUES (1000)');
    await vi.waitFor(
      async () => expect((await wrong.database.read(balance)).rows).toEqual([[9000]]),
      patiently,
    );
    wrong.hasBadMemory = false;

    // Only the leader accepts writes, so a wrong leader sees no checksum but its own in the Raft log.
    // Each string is an entry of its own. Writes at a node that has just been outvoted may fail.
    const write = () => leader.manager.query('DELETE FROM accounts WHERE 0; DELETE FROM accounts WHERE 0');
    for (let round = 0; round < 100 && wrong.events.length === 0; round++)
      await Promise.allSettled(Array.from({ length: 64 }, write));

    await vi.waitUntil(() => wrong.events.length === 2, patiently);
    expect(wrong.events).toMatchObject([
      { type: 'ReplicaCorrupt', database: 'main', part: 'data', error: { code: 'MANAGER_REPLICA_CORRUPT' } },
      { type: 'ReplicaRepaired', database: 'main', part: 'data' },
    ]);
    for (const node of nodes) {
      await vi.waitUntil(async () => (await node.manager.healthCheck()).ready, patiently);
      expect((await node.database.read(balance)).rows).toEqual([[1000]]);
      const count = Number(node === wrong);
      expect(node.manager.getAllMetrics().failover).toMatchObject({
        replica_corruptions: count,
        replica_repairs: count,
      });
    }
  },
  120_000,
);
