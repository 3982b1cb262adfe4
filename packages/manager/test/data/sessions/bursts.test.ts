import { decode, encode } from '@cluster/sim/testing';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ManagerCluster } from '../../manager-cluster.ts';

let cluster: ManagerCluster;
let handled: { readonly request: string; readonly id: string }[];
/** Runs in the handler, which waits for it. */
let onRequest: (request: string, nodeId: string) => Promise<void> | void;
const nodes = ['a', 'b', 'c'];

beforeEach(async () => {
  cluster = new ManagerCluster();
  handled = [];
  onRequest = () => undefined;
  for (const nodeId of nodes)
    (await cluster.start(nodeId)).sessions.serve(() => ({
      handle: async (request, { id }) => {
        handled.push({ request: decode(request), id });
        await onRequest(decode(request), nodeId);
        return request;
      },
    }));
  await cluster.clock.advance(3000);
  await cluster.ended(cluster.manager('a').sessions.migrate('quiz', 'c'));
});
afterEach(() => Promise.all([...cluster.nodes.values()].map(({ manager }) => manager.stop())));

const call = (from: string, text: string, options = {}): Promise<Uint8Array> =>
  cluster.manager(from).sessions.call('quiz', encode(text), options);

test('bursts from three nodes to one session all run, each in its order', async () => {
  const burstOf = (from: string): string[] => Array.from({ length: 300 }, (_, i) => `${from}${i}`);
  await cluster.ended(Promise.all(nodes.flatMap((from) => burstOf(from).map((text) => call(from, text)))));
  const requests = handled.map(({ request }) => request);
  for (const from of nodes) expect(requests.filter((text) => text.startsWith(from))).toEqual(burstOf(from));
  expect(new Set(handled.map(({ id }) => id)).size).toBe(900);
});

test('a queued call that times out or is aborted never runs', async () => {
  onRequest = () => new Promise((resolve) => void cluster.clock.setTimer(100, resolve));
  const burst = Array.from({ length: 20 }, (_, i) => call('a', String(i)));
  const controller = new AbortController();
  const dropped = Promise.allSettled([
    call('a', 'late', { timeoutMs: 50 }),
    call('a', 'aborted', { signal: controller.signal }),
  ]);
  controller.abort();
  await cluster.ended(Promise.all(burst));
  expect(await dropped).toMatchObject([
    { reason: { code: 'MANAGER_SESSION_TIMEOUT', retry: 'safe' } },
    { reason: { code: 'MANAGER_ABORTED', retry: 'safe' } },
  ]);
  expect(handled).toHaveLength(20);
});

test('a handler that runs again after a failover sees the same call ID', async () => {
  onRequest = (_request, nodeId) => (nodeId === 'c' ? cluster.crash('c') : undefined);
  await cluster.ended(call('a', 'checkout'));
  expect(handled).toEqual([handled[0], handled[0]]);
  expect(handled[0]?.id).toMatch(/^\w+-\d+$/);
});
