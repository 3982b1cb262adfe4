import { ClusterError, decodeTrace } from '@cluster/core';
import { expect, onTestFinished, test } from 'vitest';
import { ClusterNetworkManager } from '../../../src/node.ts';

async function create(nodeId: string, warnings: string[] = []): Promise<ClusterNetworkManager> {
  const node = await ClusterNetworkManager.create({
    nodeId,
    gossipKeys: [Buffer.alloc(32, nodeId).toString('base64')],
    joinTimeoutMs: 4000,
    logger: {
      log: (level: string, message: string) => {
        if (level === 'warn') warnings.push(message);
      },
    },
  });
  onTestFinished(() => node.stop());
  return node;
}

const failuresOf = async (node: ClusterNetworkManager): Promise<readonly object[]> =>
  decodeTrace(await node.dumpTrace()).records.flatMap((one) =>
    one.kind === 'step' && one.input.type === 'FAILURE' ? [one.input] : [],
  );

const message = { kind: 'Custom', topic: 'greeting', body: Uint8Array.of(1) } as const;

test('the trace has the code of each rejected call', async () => {
  const node = await create('a');
  const expected: object[] = [];
  const reject = async (calls: Readonly<Record<string, () => Promise<unknown>>>): Promise<void> => {
    for (const [call, run] of Object.entries(calls)) {
      const code = await run().catch((error: ClusterError) => error.code);
      expected.push({ what: 'call rejected', nodeId: 'a', call, code });
    }
  };
  await reject({
    query: () => node.query('SELECT 1'),
    read: () => node.read('SELECT 1'),
    rows: () => node.rows('SELECT 1').next(),
    propose: () => node.propose(Uint8Array.of(1)),
    sendMessage: () => node.sendMessage('b', message),
    getClusterMembers: async () => node.getClusterMembers(),
    'sessions.call': () => node.sessions.call('cart', Uint8Array.of(1)),
    'transactions.begin': () => node.transactions.begin(),
  });
  await node.start();
  await node.locks.acquire('report');
  const transaction = await node.transactions.begin();
  await transaction.abort();
  await reject({
    propose: () => node.propose(Uint8Array.of(1), { timeoutMs: 0 }),
    sendMessage: () => node.sendMessage('b', message, { timeoutMs: 10 }),
    'locks.acquire': () => node.locks.acquire('report', { timeoutMs: 10 }),
    'transaction.commit': () => transaction.commit(),
  });
  expect((await failuresOf(node)).filter((one) => 'call' in one)).toMatchObject(expected);
});

test('a redacted trace has the code of an error, but not the data in its message', async () => {
  const node = await create('a');
  await node.start();
  const error = new ClusterError({ code: 'STOCK_EMPTY', fault: 'caller', message: 'hunter2', advice: '' });
  await expect(node.transactions.run(() => Promise.reject(error))).rejects.toBe(error);
  expect((await failuresOf(node)).filter((one) => 'call' in one)).toMatchObject([
    { code: 'STOCK_EMPTY', detail: '(7 characters)' },
  ]);
  expect(await node.dumpTrace()).not.toContain('hunter2');
  expect(await node.dumpTrace(undefined, { values: true })).toContain('hunter2');
});

test('a failed join warns once, and its reason outlives a storm of rejected calls', async () => {
  const warnings: string[] = [];
  const [a, b] = [await create('a'), await create('b', warnings)];
  await Promise.all([a.start(), b.start()]);
  for (let i = 0; i < 2; i++) await b.joinCluster(`127.0.0.1:${a.gossipAddress.port}`).catch(() => 0);
  for (let i = 0; i < 5000; i++) await b.query('').catch(() => 0);
  const failures = await failuresOf(b);
  expect(failures[0]).toMatchObject({
    what: 'join failed',
    nodeId: 'b',
    reason: expect.stringMatching(/gossip key|KEY_MISMATCH/),
  });
  expect(failures.length).toBeLessThan(100);
  expect(warnings.filter((line) => line === 'join failed')).toHaveLength(1);
});
