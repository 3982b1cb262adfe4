import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import { expect, it, onTestFinished } from 'vitest';
import { ClusterNetworkManager } from '../../src/node.ts';

it('reports the sessions that a full restart has lost, and only those', { timeout: 120_000 }, async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'sessions-restart-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
  const run = async (sessionIds: readonly string[]): Promise<unknown[]> => {
    await using node = await ClusterNetworkManager.create({ nodeId: 'a', dataDir, logger: silentLogger });
    await node.start();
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
