import { once } from 'node:events';
import { expect, it } from 'vitest';
import { startCluster } from '../../test-cluster.ts';

const job = { kind: 'Custom', topic: 'job' } as const;

it('a handler proposes during the drain, and the successor is reached at the same address', async () => {
  const cluster = await startCluster(['a', 'b', 'c'], (dataDir) => ({
    dataDir,
    messaging: { drainTimeoutMs: 60_000 },
  }));
  const [shop, worker] = [cluster.node('a'), cluster.node('b')];
  await worker.leadership.waitForLeader();
  const stopping = new AbortController();
  worker.onEvent((event) => {
    if (event.type === 'LifecycleChanged' && event.state === 'stopping') stopping.abort();
  });
  let stored = 0;
  worker.onMessage('Custom', async () => {
    await once(stopping.signal, 'abort');
    await worker.propose(Uint8Array.of(1));
    stored++;
    return { kind: 'Custom', topic: 'old' };
  });
  const long = shop.sendMessage('b', job, { timeoutMs: 60_000 });
  await shop.sendMessage('b', job, { ack: 'received' });

  const successor = await cluster.restart('b');
  expect([stored, await long]).toMatchObject([2, { topic: 'old' }]);
  successor.onMessage('Custom', () => ({ kind: 'Custom', topic: 'new' }));
  await expect.poll(() => shop.sendMessage('b', job)).toMatchObject({ topic: 'new' });
});
