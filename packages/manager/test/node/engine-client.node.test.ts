/** A client of a storage engine, over a real connection. */
import { getEventListeners } from 'node:events';
import { expect, it } from 'vitest';
import { engineDatabase, type EngineRequest, type QueryEngine } from '../../src/node.ts';
import { startCluster } from '../test-cluster.ts';

const wait = { timeoutMs: 30_000 };

/** `KEY k` reads, and `KEY k value` writes. */
function classify({ params }: EngineRequest): 'read' | 'write' {
  if (params.length === 0) throw new Error('KEY needs a key.');
  return params.length === 1 ? 'read' : 'write';
}

async function start(read: QueryEngine['read']) {
  const metadata = new Map<string, Uint8Array | null>();
  const open = (): QueryEngine => ({
    apply(batch) {
      for (const change of batch.complete(batch.entries.map(() => ({ rowsAffected: 1 }))))
        metadata.set(...change);
    },
    read,
    metadata: () => [...metadata.values()].filter((value) => value !== null),
    snapshot: () => [],
    install: () => undefined,
    flush: () => undefined,
    close: () => undefined,
  });
  const cluster = await startCluster();
  const node = await cluster.startNode('a', (dir) => ({ database: engineDatabase({ dir, open, classify }) }));
  const client = await cluster.connect('app', { classify, connectTimeoutMs: wait.timeoutMs });
  expect(await client.query('KEY', { ...wait, params: ['k', 'v'] })).toMatchObject({ rowsAffected: 1 });
  return { node, client };
}

it('nodes and clients classify a request by its parameters', async () => {
  const { node, client } = await start(({ params }) => ({ columns: ['key'], rows: [params] }));
  expect(client.getAllMetrics().loadBalancer['queries_routed']).toBe(0);
  const { signal } = new AbortController();
  const reads = Array.from({ length: 50 }, (_, key) =>
    client.query('KEY', { ...wait, params: [key], signal }),
  );
  expect((await Promise.all(reads))[49]?.rows).toEqual([[49]]);
  expect(getEventListeners(signal, 'abort')).toEqual([]);
  await expect(client.query('KEY', wait)).rejects.toMatchObject({
    message: 'classify() threw: KEY needs a key.',
  });
  expect(await node.explainRoute('KEY', { params: ['k'] })).toMatch(/^a:/);
  using route = await node.routeQuery('KEY', { params: ['k', 'v'] });
  expect(route.nodeId).toBe('a');
  await expect(node.explainRoute('KEY')).rejects.toThrow('KEY needs a key.');
});

it("an engine that takes the signal gets a real one, which aborts with the client's", async () => {
  const signals: AbortSignal[] = [];
  const { client } = await start(
    (_request, signal) =>
      new Promise((_resolve, reject) => {
        signals.push(signal);
        signal.addEventListener('abort', reject);
      }),
  );
  const caller = new AbortController();
  const read = client.query('KEY', { ...wait, params: ['k'], signal: caller.signal });
  await expect.poll(() => signals.length).toBe(1);
  expect(signals[0]).toBeInstanceOf(AbortSignal);
  expect(signals[0]?.aborted).toBe(false);
  caller.abort();
  await expect(read).rejects.toMatchObject({ name: 'AbortError' });
  await expect.poll(() => signals[0]?.aborted).toBe(true);
});
