import { once } from 'node:events';
import { formatAddress } from '@cluster/core';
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

/** Stops the worker during a job, and starts its successor. */
async function restartDuringJob(voters: readonly string[], keepsAddress: boolean) {
  const cluster = await startCluster(voters, { messaging: { drainTimeoutMs: 60_000 } });
  const shop = cluster.node('a');
  const worker = voters.includes('w') ? cluster.node('w') : await cluster.join('w');
  await shop.leadership.waitForLeader();
  await worker.propose(Uint8Array.of(0));
  const steps = new EventTarget();
  const [started, finish] = [once(steps, 'started'), once(steps, 'finish')];
  worker.onMessage('Custom', async () => {
    steps.dispatchEvent(new Event('started'));
    await finish;
    await worker.propose(Uint8Array.of(1));
    return { kind: 'Custom', topic: 'old' };
  });
  const long = shop.sendMessage('w', job, { timeoutMs: 60_000 }).catch((error: unknown) => error);
  await started;
  const addresses = { bind: worker.gossipAddress, transport: { bind: worker.transportAddress } };
  const stopped = worker.stop();
  const finishJob = (): Promise<void> => (steps.dispatchEvent(new Event('finish')), stopped);
  cluster.defer(finishJob);

  const successor = await cluster.startNode('w', keepsAddress ? addresses : {});
  successor.onMessage('Custom', () => ({ kind: 'Custom', topic: 'new' }));
  await successor.joinCluster([formatAddress(shop.gossipAddress)]);
  const reachesSuccessor = (): Promise<void> =>
    expect.poll(() => shop.sendMessage('w', job)).toMatchObject({ topic: 'new' });
  await reachesSuccessor();
  await finishJob();
  await reachesSuccessor();
  return { answer: await long, successor: successor.state };
}

it.each([true, false])(
  'a gateway finishes its job beside its successor (same address: %s)',
  async (keepsAddress) => {
    expect(await restartDuringJob(['a'], keepsAddress)).toMatchObject({
      answer: { topic: 'old' },
      successor: 'running.member',
    });
  },
);

it('a voter without a data directory frees its ports when the drain starts', async () => {
  expect(await restartDuringJob(['a', 'b', 'w'], true)).toMatchObject({ successor: 'running.member' });
});
