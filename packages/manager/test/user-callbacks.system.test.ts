// Vitest fails the run on an unhandled rejection, so each test also shows that there is none.
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ClusterNetworkManager, type CreateOptions } from '../src/node.ts';

const reject = (): never => Promise.reject(new Error('store is down')) as never;
const fail = (): never => {
  throw new Error('store is down');
};

async function start(options: CreateOptions = {}) {
  const lines: string[] = [];
  const logger = { log: (_level: string, message: string) => void lines.push(message) };
  const manager = await ClusterNetworkManager.create({ logger, inMemory: true, ...options });
  onTestFinished(() => manager.stop());
  await manager.start();
  return { manager, lines };
}

it.each([fail, reject])('a failing logger does not disturb the node: %o', async (log) => {
  const { manager } = await start({ logger: { log }, database: new KvDatabase() });
  manager.onEvent(fail);
  await manager.query('ADD x 1');
  await manager.leave();
  expect(manager.state).toBe('left');
});

it('an async event listener that rejects is logged', async () => {
  const { manager, lines } = await start();
  manager.onEvent(reject);
  manager.metadata.set('a', 'b');
  await vi.waitFor(() => expect(lines).toContain('event listener threw'));
});

it.each([fail, reject])(
  'a failing load() of the database is logged, and queries continue: %o',
  async (load) => {
    const { manager, lines } = await start({ database: Object.assign(new KvDatabase(), { load }) });
    await manager.query('ADD x 1');
    expect(await manager.sendMessage(manager.nodeId, { kind: 'Query', sql: 'GET x' })).toMatchObject({
      rows: [[1]],
    });
    expect((await manager.healthCheck()).ready).toBe(true);
    expect(lines).toContain('database.load() threw');
  },
);

it('an async apply() that rejects fails the Raft log, like one that throws', async () => {
  const { manager } = await start({
    stateMachine: {
      restore: (done) => done({ ok: true, value: { appliedIndex: 0, sessions: [] } }),
      apply: ({ entries }, done) => (entries.length > 0 ? reject() : done({ ok: true, value: [] })),
    },
  });
  await expect(manager.propose(Uint8Array.of(1))).rejects.toThrow();
  await vi.waitFor(async () =>
    expect((await manager.healthCheck()).reasons.join()).toContain('store is down'),
  );
});

it('an async participant that rejects fails its transaction', async () => {
  const { manager } = await start({
    participants: {
      bank: {
        work: reject,
        prepare: reject,
        finish: (_id, _outcome, done) => done({ ok: true, value: undefined }),
        inDoubt: (done) => done({ ok: true, value: [] }),
      },
    },
  });
  await expect(
    manager.transactions.run((transaction) => transaction.query('PAY', { participant: 'bank' }), {
      timeoutMs: 30_000,
    }),
  ).rejects.toMatchObject({
    code: 'MANAGER_PARTICIPANT_FAILED',
    message: expect.stringContaining('store is down'),
  });
});

it("an async close() of a session that rejects goes to the node's log", async () => {
  const { manager, lines } = await start();
  manager.sessions.serve(() => ({ handle: (request) => request, close: reject }));
  await manager.sessions.call('s', new Uint8Array(0), { timeoutMs: 30_000 });
  await manager.sessions.end('s');
  await vi.waitFor(() => expect(lines).toContain('session close() threw'));
});
