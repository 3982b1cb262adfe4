import { AsyncLocalStorage } from 'node:async_hooks';
import { silentLogger } from '@cluster/core';
import { expect, it, onTestFinished } from 'vitest';
import { ClusterNetworkManager } from '../../src/node.ts';

it(
  "never shows a session handler another caller's AsyncLocalStorage context",
  { timeout: 60_000 },
  async () => {
    const user = new AsyncLocalStorage<string>();
    onTestFinished(() => user.disable());
    await using manager = await ClusterNetworkManager.create({ logger: silentLogger });
    await manager.start();
    const seen: unknown[] = [];
    manager.sessions.serve(() => {
      seen.push(user.getStore());
      return {
        handle: async (body) => {
          await new Promise((resolve) => setImmediate(resolve));
          seen.push(user.getStore());
          return body;
        },
      };
    });
    const call = (name: string): Promise<unknown> =>
      user.run(name, () => manager.sessions.call('room', Uint8Array.of(1), { timeoutMs: 50_000 }));
    await Promise.all(['ann', 'bob', 'cy'].map(call));
    expect(seen).toEqual([undefined, undefined, undefined, undefined]);
  },
);
