import { expect, it } from 'vitest';
import { startCluster } from '../../test-cluster.ts';

it('reports the sessions that a full restart has lost, and only those', { timeout: 120_000 }, async () => {
  const cluster = await startCluster([], (dataDir) => ({ dataDir }));
  const run = async (sessionIds: readonly string[]): Promise<unknown[]> => {
    await using node = await cluster.startNode('a');
    node.sessions.serve(() => ({ handle: (request) => request }));
    const outcomes = [];
    for (const id of sessionIds)
      outcomes.push(
        await node.sessions.call(id, Uint8Array.of(1), { timeoutMs: 30_000 }).then(
          () => 'ok',
          ({ code }: { code: string }) => code,
        ),
      );
    return outcomes;
  };
  expect(await run(['cart'])).toEqual(['ok']);
  expect(await run(['new', 'cart', 'cart'])).toEqual(['ok', 'MANAGER_SESSION_LOST', 'ok']);
});
