// An error or stray result of a user's function names that function, is the caller's fault, and is not retried.
import { KvDatabase } from '@cluster/transactions/testing';
import { afterEach, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import type { PortableClient } from '../../../src/client/client.ts';
import { simulatedClient } from '../../simulated-client.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];
const cluster = new SimulatedCluster(...voters);
const { world } = cluster;
let client: PortableClient;

beforeAll(async () => {
  cluster.createDatabase = () => new KvDatabase();
  await cluster.startAll(voters, { voters });
  await cluster.untilReady(...voters);
  client = await simulatedClient(cluster, 'web', voters);
});
afterEach(() => void vi.restoreAllMocks());

const errorOf = (call: Promise<unknown>): Promise<unknown> =>
  world.settle(call.catch((error: unknown) => error));
const naming = (name: string): object => ({
  fault: 'caller',
  retry: 'useless',
  message: expect.stringContaining(name) as unknown,
});
const fail: () => unknown = () => {
  throw new Error('No.');
};

it.each<['classify' | 'encodeWrite', () => unknown]>([
  ['classify', fail],
  ['classify', () => undefined],
  ['encodeWrite', fail],
])('%s() of a database: %s', async (method, broken) => {
  vi.spyOn(KvDatabase.prototype, method).mockImplementation(broken as never);
  for (const caller of [cluster.at('n1'), client])
    expect(await errorOf(caller.query('SET a 1'))).toMatchObject(naming(`${method}()`));
});

const strays: [string, () => unknown][] = [
  ['a string', () => 'ok'],
  ['null', () => null],
  ['an object without a kind', async () => ({ ok: true })],
  ['an invalid message', () => ({ kind: 'QueryResult' })],
  ['a lone surrogate', () => ({ kind: 'QueryResult', nodeId: 'n1', rows: [['\ud83d']] })],
];

it.each<[string, () => unknown]>([['an error', fail], ['nothing', () => undefined], ...strays])(
  'a Query handler that gives %s runs once',
  async (_name, result) => {
    const handler = vi.fn<() => unknown>(result);
    for (const nodeId of voters) onTestFinished(cluster.at(nodeId).onMessage('Query', handler as never));
    for (const sql of ['GET a', 'SET a 1']) {
      handler.mockClear();
      expect(await errorOf(client.query(sql))).toMatchObject(naming('Query handler'));
      expect(handler).toHaveBeenCalledOnce();
    }
  },
);

it('a retryable error of a Query handler is retried', async () => {
  let calls = 0;
  for (const nodeId of voters)
    onTestFinished(
      cluster.at(nodeId).onMessage('Query', () => {
        if (calls++ === 0) throw Object.assign(new Error('Busy.'), { retryable: true });
        return { kind: 'QueryResult', nodeId, rows: [[1]] };
      }),
    );
  expect(await world.settle(client.query('GET a'))).toMatchObject({ rows: [[1]] });
});

it.each(strays.slice(0, 4))('a Custom handler that returns %s', async (_name, result) => {
  onTestFinished(cluster.at('n2').onMessage('Custom', result as never));
  for (const from of ['n1', 'n2'])
    expect(await errorOf(cluster.at(from).sendMessage('n2', { kind: 'Custom', topic: 't' }))).toMatchObject({
      remoteCode: 'MANAGER_MESSAGE_INVALID',
      message: expect.stringContaining('The Custom handler') as unknown,
    });
});

it.each([
  { kind: 'Custom', topic: '\ud83d' },
  { kind: 'MetadataSync', nodeId: 'n1', version: 1, entries: { a: '\ud83d' } },
  { kind: 'MetadataSync', nodeId: 'n1', version: 1, entries: JSON.parse('{"__proto__":"a"}') as never },
] as const)('a message that would not arrive equal is rejected: %j', async (message) => {
  expect(await errorOf(cluster.at('n1').sendMessage('n2', message))).toMatchObject({
    code: 'MANAGER_MESSAGE_INVALID',
  });
});
