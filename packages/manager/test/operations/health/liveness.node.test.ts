import { silentLogger } from '@cluster/core';
import { expect, it } from 'vitest';
import { ClusterNetworkManager } from '../../../src/node.ts';
import { startCluster } from '../../test-cluster.ts';

const reset = new Error('connection reset');
const full = new Error('write failed', { cause: { code: 'ENOSPC' } });

it.each([
  ['with a durable log', 503, reset, true],
  ['with a log in memory', 200, reset, false],
  ['on a full disk', 200, full, true],
])('after a failed apply() %s, /livez returns %i', async (_when, status, error, isDurable) => {
  const cluster = await startCluster();
  // The second start fails while it replays the log.
  for (let start = 0; start < 2; start++) {
    const node = await cluster.startNode('a', {
      ...(isDurable && { dataDir: cluster.path() }),
      admin: { bind: '127.0.0.1:0' },
      stateMachine: {
        apply: () => Promise.reject(error),
        snapshot: () => new Uint8Array(),
        restore: () => 0,
      },
    });
    await expect(node.propose(Uint8Array.of(1), { timeoutMs: 30_000 })).rejects.toThrow(error.message);
    const probe = async (path: string): Promise<number> =>
      (await fetch(`http://127.0.0.1:${node.adminAddress?.port}/${path}`)).status;
    expect([await probe('readyz'), await probe('livez'), node.state]).toEqual([503, status, 'running.alone']);
    await node.stop();
  }
});

it('start() names what a state machine lacks', async () => {
  const stateMachine = { apply: (command: unknown) => command, restore: (bytes: unknown) => bytes };
  const node = await ClusterNetworkManager.create({ logger: silentLogger, stateMachine, inMemory: true });
  await expect(node.start()).rejects.toThrow('snapshot() is missing');
});
