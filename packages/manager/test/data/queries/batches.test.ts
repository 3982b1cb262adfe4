// The queries of one turn travel as one request, and each keeps its own outcome: whole nodes in virtual time.
import { AsyncLocalStorage } from 'node:async_hooks';
import { ClusterError } from '@cluster/core';
import { makeSystemClock } from '@cluster/core/node/support';
import { failureOf } from '@cluster/core/support';
import type { QueryRows, SqlValue } from '@cluster/transactions';
import { KvDatabase } from '@cluster/transactions/testing';
import { RemoteHandlerError } from '@cluster/transport';
import { beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { managerError } from '../../../src/base/errors.ts';
import type { PortableClient } from '../../../src/client/client.ts';
import { controlTypeIds } from '../../../src/network/messaging/control-messages.ts';
import { messageTypeIds } from '../../../src/network/messaging/messages.ts';
import type { MessengerComponent } from '../../../src/network/messaging/ports.ts';
import {
  decodeResponse,
  decodeStep,
  encodeResponse,
  encodeStep,
  noReport,
  type QueryRequest,
} from '../../../src/network/messaging/query-request.ts';
import { Replica } from '../../../src/replication/replica.ts';
import { simulatedClient } from '../../simulated-client.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];
const cluster = new SimulatedCluster(...voters, 'gateway');
const { world } = cluster;
const databases = new Map<string, KvDatabase>();
const executed: string[] = [];
const aborted: string[] = [];

/** `GET slow 300` takes 300 ms, `GET large 1000` returns 1,000 bytes, and `GET bad` fails. */
class ScriptedDatabase extends KvDatabase {
  override async read(sql: string, params: readonly SqlValue[], signal?: AbortSignal): Promise<QueryRows> {
    const [, key, amount] = sql.split(' ');
    executed.push(sql);
    signal?.addEventListener('abort', () => aborted.push(sql));
    if (key === 'bad') throw Object.assign(new Error('No such key.'), { code: 'KV_MISSING' });
    if (key === 'large') return { columns: ['value'], rows: [[new Uint8Array(Number(amount))]] };
    if (key === 'slow') await world.wait(Number(amount));
    return super.read(sql, params);
  }
}

type Request = MessengerComponent['request'];
const direct = (send: Request, ...request: Parameters<Request>): Promise<Uint8Array> => send(...request);
let intercept = direct;
let client: PortableClient;
let messenger: MessengerComponent;
let leader: string;
const requests: (QueryRequest & { readonly bytes: number })[] = [];
const responseBytes: number[] = [];
let keys = 0;

const newKey = (): string => `k${++keys}`;
const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));
const counting = (count: number): number[] => times(count, (at) => at + 1);
const sizes = (): number[] => requests.map(({ calls }) => calls.length);

/** The first value of each result, or the code of its error. */
const values = (calls: readonly Promise<QueryRows>[]): Promise<unknown[]> =>
  world.settle(
    Promise.all(
      calls.map((call) =>
        call.then(
          ({ rows }) => rows[0]?.[0],
          ({ code }: ClusterError) => code,
        ),
      ),
    ),
  );

/** A new key, whose `ADD key 1` the client knows to be a write. It would otherwise first send that as a read. The value is then 1. */
async function writeKey(writer: PortableClient, options = {}): Promise<string> {
  const key = newKey();
  await values([writer.query(`ADD ${key} 1`, options)]);
  requests.length = 0;
  return key;
}

function timed(calls: readonly Promise<unknown>[]): Promise<number[]> {
  const startMs = world.nowMs;
  const tookMs = (): number => world.nowMs - startMs;
  return world.settle(Promise.all(calls.map((call) => call.then(tookMs, tookMs))));
}

function connect(name: string, nodes: readonly string[]): Promise<PortableClient> {
  return simulatedClient(cluster, name, nodes, (plain) => {
    messenger = plain;
    const request: Request = async (to, type, bytes, options) => {
      const message = type === controlTypeIds.queries ? decodeStep(bytes) : null;
      if (message?.step === 'start') requests.push({ ...message.request, bytes: bytes.length });
      const response = await intercept((...sent) => plain.request(...sent), to, type, bytes, options);
      if (message !== null) responseBytes.push(response.length);
      return response;
    };
    return { ...plain, request };
  });
}

beforeAll(async () => {
  cluster.createDatabase = (name) => databases.getOrInsert(name, new ScriptedDatabase());
  await cluster.startAll([...voters, 'gateway'], { voters });
  await cluster.untilReady(...voters, 'gateway');
  leader = cluster.at('n1').leadership.status().leaderId ?? '';
  client = await connect('web', voters);
  for (const group of [0, 3]) await values([client.query('SET a 7', { group })]);
  for (const sql of ['SET a 7', 'GET a']) await values([client.query(sql)]);
  await values([client.query('GET a', { group: 3 })]);
});

beforeEach(() => {
  intercept = direct;
  for (const list of [requests, responseBytes, executed, aborted]) list.length = 0;
});

describe('the calls of one turn', () => {
  it.each([{}, { group: 3 }])('are one request, with one read index: %o', async (options) => {
    const key = await writeKey(client, options);
    const barrier = vi.spyOn(Replica.prototype, 'barrier');
    expect(await values(times(50, () => client.query('GET a', options)))).toEqual(times(50, () => 7));
    expect(barrier).toHaveBeenCalledTimes(1);
    barrier.mockRestore();
    expect(await values(times(50, () => client.query(`ADD ${key} 1`, options)))).toEqual(
      counting(51).slice(1),
    );
    expect(requests).toMatchObject([{ kind: 'read' }, { kind: 'write', group: options.group ?? null }]);
    expect(sizes()).toEqual([50, 50]);
  });

  it('stay one request through a gateway', async () => {
    const gateway = cluster.at('gateway');
    await values([gateway.query('GET a'), gateway.query('SET b 1')]);
    const barrier = vi.spyOn(Replica.prototype, 'barrier');
    const key = newKey();
    expect(await values(times(50, () => gateway.query('GET a')))).toEqual(times(50, () => 7));
    expect(barrier).toHaveBeenCalledTimes(1);
    barrier.mockRestore();
    expect(await values(times(50, () => gateway.query(`ADD ${key} 1`)))).toEqual(counting(50));
  });

  it("are not sent in one caller's async context", async () => {
    // It provides the means to leave a context.
    makeSystemClock();
    const [storage, seen] = [new AsyncLocalStorage<number>(), new Set<unknown>()];
    intercept = (send, ...request) => {
      if (request[1] === controlTypeIds.queries) seen.add(storage.getStore());
      return send(...request);
    };
    // The second time, they are too many to wait for the end of the turn.
    for (const count of [2, 40])
      await values(
        times(count, (at) => storage.run(at, () => client.query('GET a', { timeoutMs: 1000 + 500 * at }))),
      );
    expect([...seen]).toEqual([undefined]);
  });

  it('wait for no timer', async () => {
    const [call, atMs] = [client.query('GET a'), world.nowMs];
    await new Promise(setImmediate);
    expect([sizes(), world.nowMs]).toEqual([[1], atMs]);
    await values([call]);
  });

  it('are spread over the replicas if they are slow', async () => {
    await values([client.query('GET slow 100')]);
    const results = await world.settle(Promise.all(times(9, () => client.query('GET slow 100'))));
    expect(new Set(results.map(({ nodeId }) => nodeId)).size).toBeGreaterThan(1);
  });

  it('keep their priorities', async () => {
    const priorities = ['Low', 'Critical', 'Low', 'Critical', 'Critical'] as const;
    const sent: unknown[] = [];
    intercept = (send, ...request) => {
      if (request[1] === controlTypeIds.queries) sent.push(request[3].priority);
      return send(...request);
    };
    await values(priorities.map((priority) => client.query('GET a', { priority })));
    expect([sent, sizes()]).toEqual([
      ['Low', 'Critical'],
      [2, 3],
    ]);
  });

  it('are applied in order, also beyond one batch and with different options', async () => {
    const key = await writeKey(client);
    const options = (at: number) => (at % 150 === 7 ? { timeoutMs: 20_000 } : {});
    expect(await values(times(600, (at) => client.query(`ADD ${key} 1`, options(at))))).toEqual(
      counting(601).slice(1),
    );
    expect(Math.max(...sizes())).toBe(64);
  });

  it('may be thousands', async () => {
    expect(new Set(await values(times(3000, () => client.query('GET a'))))).toEqual(new Set([7]));
    expect(requests.length).toBeLessThan(100);
  });

  it('are limited in bytes, in requests and in responses', async () => {
    await values(times(8, () => client.query('GET a', { params: [new Uint8Array(100_000)] })));
    expect(sizes()).toEqual([2, 2, 2, 2]);
    responseBytes.length = 0;
    const results = await values(times(40, () => client.query('GET large 500000', { local: true })));
    expect(results.map((bytes) => (bytes as Uint8Array).length)).toEqual(times(40, () => 500_000));
    expect(Math.max(...responseBytes)).toBeLessThan(1024 * 1024);
  });
});

describe('in a batch', () => {
  const local = { local: true };

  it('each call has its own error', async () => {
    const reads = ['GET a', 'GET bad', 'GET large 17000000', 'GET a'].map((sql) => client.query(sql, local));
    expect(await values(reads)).toEqual([7, 'KV_MISSING', 'MANAGER_MESSAGE_INVALID', 7]);
    const key = await writeKey(client);
    const statements = [`ADD ${key} 1`, 'INSERT nonsense', `ADD ${key} 1`];
    expect(await values(statements.map((sql) => client.query(sql)))).toEqual([2, 'KV_SYNTAX', 3]);
    expect(sizes()).toEqual([3]);
  });

  it('a call that cannot be sent fails no other', async () => {
    const key = await writeKey(client);
    const reads = ['a', 'k'.repeat(2000), 'a'].map((routingKey) =>
      client.query('GET a', { ...local, key: routingKey }),
    );
    expect(await values(reads)).toEqual([7, 'MANAGER_MESSAGE_INVALID', 7]);
    const writes = [{}, { idempotencyKey: '\uD800' }, {}].map((options) =>
      client.query(`ADD ${key} 1`, options),
    );
    expect(await values(writes)).toEqual([2, 'MANAGER_MESSAGE_INVALID', 3]);
  });

  it('a slow read delays no other, and is executed once', async () => {
    const statements = ['GET slow 300', 'GET a', 'GET slow 50', 'GET a'];
    const [slow = 0, fast = 0, medium = 0] = await timed(statements.map((sql) => client.query(sql, local)));
    expect([slow >= 300, fast < 20, medium < 70]).toEqual([true, true, true]);
    expect([sizes(), executed.toSorted()]).toEqual([[4], statements.toSorted()]);
  });

  it('a cancelled read ends immediately and stops in the database, while the others continue', async () => {
    const stop = new AbortController();
    const calls = [
      client.query('GET slow 5000', { ...local, signal: stop.signal }),
      client.query('GET slow 200', local),
      // A batch without any response is hedged, depending on the latencies so far.
      client.query('GET a', local),
    ];
    world.after(50, () => stop.abort());
    expect((await timed(calls))[0]).toBeCloseTo(50);
    expect(await values(calls)).toEqual(['MANAGER_ABORTED', null, 7]);
    expect([sizes(), aborted]).toEqual([[3], ['GET slow 5000']]);
  });

  it('all reads stop in the database when all are cancelled', async () => {
    const stop = new AbortController();
    world.after(50, () => stop.abort());
    const options = { ...local, signal: stop.signal };
    await values(['GET slow 5000', 'GET a', 'GET slow 6000'].map((sql) => client.query(sql, options)));
    await world.settle(world.wait(20));
    expect(aborted).toEqual(['GET slow 5000', 'GET slow 6000']);
  });

  it('a write that is cancelled before it is sent has no effect', async () => {
    const [key, stop] = [await writeKey(client), new AbortController()];
    const calls = [{}, { signal: stop.signal }, {}].map((options) => client.query(`ADD ${key} 1`, options));
    stop.abort();
    expect(await values(calls)).toEqual([2, 'MANAGER_ABORTED', 3]);
  });

  it('each call has its own timeout', async () => {
    const calls = [100, 1000].map((timeoutMs) => client.query('GET slow 400', { ...local, timeoutMs }));
    const [first = 0] = await timed(calls);
    expect(first).toBeLessThan(105);
    expect(await values(calls)).toEqual(['MANAGER_QUERY_TIMEOUT', null]);
  });

  it("the application's handler gets each call, and its error stays with that call", async () => {
    const removals = voters.map((nodeId) =>
      cluster.at(nodeId).onMessage('Query', ({ sql }) => {
        if (sql === 'GET secret') throw Object.assign(new Error('Denied.'), { code: 'DENIED' });
        return { kind: 'QueryResult', nodeId, rows: [[sql]] };
      }),
    );
    const calls = ['GET a', 'GET secret', 'GET b'].map((sql) =>
      client.query(sql, { ...local, timeoutMs: 300 }),
    );
    const outcomes = await world.settle(Promise.allSettled(calls));
    for (const remove of removals) remove();
    expect(outcomes).toMatchObject([
      { value: { rows: [['GET a']] } },
      { reason: { code: 'TRANSPORT_REMOTE_ERROR', remoteCode: 'DENIED', fault: 'caller' } },
      { value: { rows: [['GET b']] } },
    ]);
    expect([sizes()[0], executed]).toEqual([3, []]);
  });
});

describe('a batch of writes is applied once and in order', () => {
  const unknownType = (to: string): ClusterError =>
    new RemoteHandlerError(to, 'TRANSPORT_UNKNOWN_TYPE', 'No handler.');
  const applied = (key: string): number | undefined => databases.get(leader)?.values.get(key);

  it('when its response is lost', async () => {
    const key = await writeKey(client);
    intercept = async (send, ...request) => {
      const response = await send(...request);
      if (request[1] !== controlTypeIds.queries) return response;
      intercept = direct;
      throw new RemoteHandlerError(request[0], 'LOST', 'The response was lost.');
    };
    expect(await values(times(30, () => client.query(`ADD ${key} 1`)))).toEqual(counting(31).slice(1));
    expect([sizes(), applied(key)]).toEqual([[30, 30], 31]);
  });

  it('when a node has shed some, and fails before it has responded to the others', async () => {
    const key = await writeKey(client);
    const failure = failureOf(managerError('MANAGER_OVERLOADED', 'Shed.'));
    const finished = [0, 1].map((at) => ({ at, outcome: { failure, nodeId: leader, index: null } }));
    let count = 0;
    intercept = async (send, ...request) => {
      if (request[1] !== controlTypeIds.queries) return send(...request);
      if (++count === 1)
        return encodeResponse({ ...noReport, tookMs: 0, nodeId: leader, isDefault: true, finished });
      if (decodeStep(request[2]).step === 'collect') {
        await world.wait(5);
        throw managerError('MANAGER_PEER_LOST', 'The connection was lost.');
      }
      // The shed writes are still in flight when the others are retried.
      if (count === 3) await world.wait(30);
      return send(...request);
    };
    const results = await values(times(4, () => client.query(`ADD ${key} 1`)));
    expect([results, sizes(), applied(key)]).toEqual([[4, 5, 2, 3], [4, 2, 2], 5]);
  });

  it('or is reported as in doubt, if the client stops between two responses', async () => {
    const key = await writeKey(client);
    intercept = async (send, ...request) => {
      if (request[1] !== controlTypeIds.queries) return send(...request);
      if (decodeStep(request[2]).step === 'collect')
        throw new ClusterError({
          code: 'TRANSPORT_CLOSED',
          fault: 'caller',
          retry: 'safe',
          message: 'The transport was closed.',
          advice: '',
        });
      const response = decodeResponse(await send(...request));
      return encodeResponse(
        'finished' in response ? { ...response, finished: response.finished.slice(0, 1) } : response,
      );
    };
    const outcomes = await world.settle(Promise.allSettled(times(2, () => client.query(`ADD ${key} 1`))));
    expect(applied(key)).toBe(3);
    expect(outcomes).toMatchObject([
      { status: 'fulfilled' },
      { reason: { code: 'MANAGER_STOPPED', retry: 'unsafe' } },
    ]);
  });

  it('when its retry goes to a node of 0.10, which gets one message per call', async () => {
    const writer = await connect('upgrading', voters);
    const key = await writeKey(writer);
    let [isFirst, messages] = [true, 0];
    intercept = async (send, ...request) => {
      const [to, type] = request;
      if (type === messageTypeIds.Query) messages++;
      if (type !== controlTypeIds.queries) return send(...request);
      if (!isFirst) throw unknownType(to);
      isFirst = false;
      await send(...request);
      throw new RemoteHandlerError(to, 'LOST', 'The response was lost.');
    };
    expect(await values(times(30, () => writer.query(`ADD ${key} 1`)))).toEqual(counting(31).slice(1));
    expect([messages, applied(key)]).toEqual([30, 31]);
  });

  it('when later batches are sent before the client has learnt that the node is of 0.10', async () => {
    const writer = await connect('learning', [leader]);
    const key = await writeKey(writer);
    intercept = async (send, ...request) => {
      if (request[1] !== controlTypeIds.queries) return send(...request);
      await world.wait(10);
      throw unknownType(request[0]);
    };
    const calls = times(30, (at) => world.wait(at).then(() => writer.query(`ADD ${key} 1`)));
    expect(await values(calls)).toEqual(counting(31).slice(1));
    expect(requests.length).toBeLessThan(15);
    // The node is asked again later, because it may have been upgraded.
    intercept = direct;
    requests.length = 0;
    await world.settle(world.wait(11_000));
    expect([await values([writer.query(`ADD ${key} 1`)]), sizes()]).toEqual([[32], [1]]);
  });
});

describe('with a low messageBytesMax', () => {
  const small = new SimulatedCluster('n1', 'gateway');
  const query = (sql: string, bytes: number) =>
    small.at('gateway').query(sql, { params: [new Uint8Array(bytes)] });
  const firstValue = ({ rows }: QueryRows): unknown => rows[0]?.[0];

  beforeAll(async () => {
    small.hasShard = false;
    small.createDatabase = () => new ScriptedDatabase();
    await small.startAll(['n1', 'gateway'], { voters: ['n1'], messaging: { messageBytesMax: 65_536 } });
    await small.untilReady('n1', 'gateway');
  });

  it('a batch does not fail', async () => {
    const lengths = times(20, () => query('GET large 20000', 0).then(firstValue));
    expect(await small.world.settle(Promise.all(lengths))).toEqual(times(20, () => new Uint8Array(20_000)));
    const sums = times(20, () => query('ADD a 1', 10_000).then(firstValue));
    expect(await small.world.settle(Promise.all(sums))).toEqual(counting(20));
  });

  it('a small batch does not overtake one that is too large', async () => {
    await small.world.settle(query('SET b 0', 0));
    const sums = times(70, () => query('ADD b 1', 2000).then(firstValue));
    expect(await small.world.settle(Promise.all(sums))).toEqual(counting(70));
  });

  it('a result that is too large fails no other', async () => {
    await small.world.settle(query('SET c 7', 0));
    const reads = ['GET large 100000', 'GET c'].map((sql) =>
      query(sql, 0).then(firstValue, ({ code }: ClusterError) => code),
    );
    expect(await small.world.settle(Promise.all(reads))).toEqual(['MANAGER_MESSAGE_INVALID', 7]);
  });
});

describe('a node', () => {
  const request: QueryRequest = {
    kind: 'read',
    group: null,
    logId: null,
    consistency: 'linearizable',
    minIndex: 0,
    routed: true,
    actor: null,
    client: null,
    clientId: 0,
    timeoutMs: 1000,
    isShortened: false,
    calls: [{ sql: 'GET a', params: [], key: null, sequence: 0, idempotencyKey: null }],
  };
  const ask = (bytes: Uint8Array): Promise<unknown> =>
    world.settle(messenger.request(leader, controlTypeIds.queries, bytes, {}).then(decodeResponse));
  const start = (more: Partial<QueryRequest>): Uint8Array =>
    encodeStep({ step: 'start', id: 1, request: { ...request, ...more } });

  it('ignores the fields of a later release', async () => {
    const bytes = start({});
    // One more element in the outer array.
    const grown = Uint8Array.of((bytes[0] as number) + 1, ...bytes.subarray(1), 42);
    expect(await ask(grown)).toMatchObject({ finished: [{ outcome: { rows: [[7]] } }] });
  });

  it.each<[string, Partial<QueryRequest>, string]>([
    ['another cluster', { logId: 'other' }, 'MANAGER_REPLICA_BEHIND'],
    ['an unknown group', { group: 99 }, 'MANAGER_GROUP_UNAVAILABLE'],
    [
      "a client's direct read, which would bypass a handler",
      { kind: 'replica-read' },
      'MANAGER_RIGHT_MISSING',
    ],
  ])('refuses a request for %s', async (_, more, code) => {
    expect(await ask(start(more))).toMatchObject({ refusal: { code } });
    expect(executed).toEqual([]);
  });

  it('rejects invalid requests, and an unknown batch', async () => {
    const invalid = [
      Uint8Array.of(1, 2, 3),
      start({ calls: [] }),
      start({ timeoutMs: 0 }),
      start({ kind: 'write' }),
      start({ calls: times(257, () => request.calls[0]) as never }),
    ];
    for (const bytes of invalid)
      await expect(ask(bytes)).rejects.toMatchObject({ remoteCode: 'MANAGER_MESSAGE_REFUSED' });
    const unknown = await ask(encodeStep({ step: 'collect', id: 5 }));
    expect(unknown).toMatchObject({ refusal: { code: 'MANAGER_PEER_LOST' } });
  });

  it('stops the rest of a batch that its sender never collects', async () => {
    const calls = ['GET a', 'GET slow 50000'].map((sql) => ({ ...request.calls[0], sql })) as never;
    expect(await ask(start({ calls, timeoutMs: 60_000 }))).toMatchObject({ finished: [{ at: 0 }] });
    await world.settle(world.wait(11_000));
    expect(aborted).toEqual(['GET slow 50000']);
  });
});
