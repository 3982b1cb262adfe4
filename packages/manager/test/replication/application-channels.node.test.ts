import { startRaft } from '@cluster/raft/node';
import { expect, it, onTestFinished } from 'vitest';
import { ClusterNetworkManager } from '../../src/node.ts';
import { startCluster } from '../test-cluster.ts';

const wait = { timeoutMs: 30_000 };

function recorder(applied: number[]) {
  return {
    apply: (command: Uint8Array) => void applied.push(...command),
    snapshot: () => Uint8Array.from(applied),
    restore: (bytes: Uint8Array) => applied.splice(0, Infinity, ...bytes),
  };
}

it("replicates the application's groups over the manager's connections, apart from its main group with the same ID", async () => {
  const cluster = await startCluster();
  const voters = ['a', 'b'];
  const start = async (nodeId: string) => {
    const applied: Record<string, number[]> = { main: [], 0: [], 1: [] };
    const stateMachine = recorder(applied['main'] ?? []);
    const manager = await cluster.startNode(nodeId, { voters, stateMachine });
    const groups = await Promise.all(
      [0, 1].map((groupId) =>
        startRaft({
          nodeId,
          groupId,
          voters,
          dataDir: cluster.path(nodeId + groupId),
          channel: manager.raftChannel(groupId),
          stateMachine: recorder(applied[groupId] ?? []),
        }),
      ),
    );
    for (const raft of groups) onTestFinished(() => raft.stop());
    return { manager, groups, applied };
  };
  const [a, b] = await Promise.all([start('a'), start('b')]);
  await b.manager.joinCluster(`127.0.0.1:${a.manager.gossipAddress.port}`);

  await a.manager.propose(Uint8Array.of(9), wait);
  await Promise.all(a.groups.map((raft, id) => raft.proposeExactlyOnce(Uint8Array.of(id), wait)));
  await Promise.all([b.manager.barrier(wait), ...b.groups.map((raft) => raft.read(wait))]);
  expect(b.applied).toEqual({ main: [9], 0: [0], 1: [1] });
});

it('rejects an invalid group ID, and a manager that is not running', async () => {
  const manager = await ClusterNetworkManager.create();
  for (const groupId of [-1, 1.5, 2 ** 32, '1' as never])
    expect(() => manager.raftChannel(groupId)).toThrow(
      expect.objectContaining({ code: 'MANAGER_ARGUMENT_INVALID' }),
    );
  expect(() => manager.raftChannel(1)).toThrow(expect.objectContaining({ code: 'MANAGER_NOT_RUNNING' }));
});
