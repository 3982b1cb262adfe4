import { AsyncLocalStorage } from 'node:async_hooks';
import { silentLogger } from '@cluster/core';
import { expect, it, onTestFinished } from 'vitest';
import { ClusterNetworkManager } from '../../../src/node.ts';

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

it("never shows a state machine or an event listener a caller's context", { timeout: 60_000 }, async () => {
  const user = new AsyncLocalStorage<string>();
  onTestFinished(() => user.disable());
  const seen = { apply: new Set<unknown>(), listener: new Set<unknown>() };
  await using manager = await ClusterNetworkManager.create({
    logger: silentLogger,
    inMemory: true,
    stateMachine: {
      restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
      apply: ({ entries }, done) => {
        seen.apply.add(user.getStore());
        done({ ok: true, value: entries.map(({ command }) => command) });
      },
    },
  });
  manager.onEvent(() => seen.listener.add(user.getStore()));
  await user.run('root', () => manager.start());
  await Promise.all(['ann', 'bob'].map((name) => user.run(name, () => manager.propose(Uint8Array.of(1)))));
  expect(seen).toEqual({ apply: new Set([undefined]), listener: new Set([undefined]) });
});
