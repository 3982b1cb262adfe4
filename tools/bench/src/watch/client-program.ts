/** A contender of `bench watch`. One process writes and watches, so that both use one clock. */
import { setMaxListeners } from 'node:events';
import { connect } from 'node:http2';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Address, formatAddress, silentLogger } from '@cluster/core';
import { ClusterClient, type ConnectOptions } from '@cluster/manager/node';
import { serveParent } from '@cluster/programs/child';
import { closedLoop } from '../measure.ts';
import { field, grpcCall, grpcFrame, integerField, onGrpcMessage, valuesOf } from '../raft/grpc.ts';
import { openEtcd } from '../raft/stores.ts';
import { ascending, quantile } from '../statistics.ts';

export interface DeliveryOrder {
  readonly perSecond: number;
  readonly runMs: number;
}

export interface Deliveries {
  readonly events: number;
  /** Events that a watcher has missed, or received twice or out of order. */
  readonly wrong: number;
  /** From the start of a write to its delivery. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** From its acknowledgement, which is the caller's first proof of the commit. It can be negative. */
  readonly afterAckMs: number;
}

export interface WriteOrder {
  readonly isWatched: boolean;
  readonly callers: number;
  readonly runMs: number;
}

interface Contender {
  put(id: number): Promise<unknown>;
  /** Resolves when the watch is established. @param watcher selects the connection. */
  watch(watcher: number, onEvent: (id: number) => void, signal: AbortSignal): Promise<void>;
}

const bytesOf = (message: Buffer, number: number): Buffer[] => valuesOf(message, number) as Buffer[];
const body = 'x'.repeat(256);
const deliveryMaxMs = 30_000;
let contender: Contender;
let writer: ClusterClient;
let ids = 0;
let watching = { stop: new AbortController(), count: 0 };
let onEvent: (watcher: number, id: number) => void = () => undefined;

async function useOurs(identities: readonly ConnectOptions[]): Promise<void> {
  const clients = await Promise.all(
    identities.map((one) => ClusterClient.connect({ ...one, logger: silentLogger })),
  );
  writer = clients[0] as ClusterClient;
  await writer.query('CREATE TABLE events (id INTEGER PRIMARY KEY, body TEXT)');
  await writer.enableWatch({ tables: ['events'] });
  contender = {
    put: (id) => writer.query('INSERT INTO events VALUES (?, ?)', { params: [id, body] }),
    watch: (watcher, listener, signal) =>
      new Promise((established, fail) => {
        const follow = async (): Promise<void> => {
          const client = clients[watcher % clients.length] as ClusterClient;
          for await (const { changes } of client.watch({ from: 'now', signal })) {
            established();
            for (const { after } of changes) listener(Number(after?.['id']));
          }
        };
        follow().catch(fail);
      }),
  };
}

/** Like etcd's own client, a connection carries all its watches in one stream. */
async function useEtcd(order: {
  servers: Record<string, Address>;
  leader: string;
  connections: number;
}): Promise<void> {
  const { servers, leader, connections } = order;
  const store = await openEtcd({ servers });
  const addresses = Object.values(servers);
  const streams = Array.from({ length: connections }, (_, at) => {
    const session = connect(`http://${formatAddress(addresses[at % addresses.length] as Address)}`);
    const stream = grpcCall(session, '/etcdserverpb.Watch/Watch');
    const listeners = new Map<number, (events: Buffer[]) => void>();
    onGrpcMessage(stream, (response) =>
      listeners.get(Number(valuesOf(response, 2)[0]))?.(bytesOf(response, 11)),
    );
    return { stream, listeners };
  });
  let watchIds = 0;
  contender = {
    put: (id) =>
      new Promise((resolve, reject) =>
        store.put(leader, `e${id}`, Buffer.from(body), (ok) =>
          ok ? resolve(ok) : reject(new Error('The put failed.')),
        ),
      ),
    watch: (watcher, listener, signal) =>
      new Promise((established) => {
        const { stream, listeners } = streams[watcher % connections] as (typeof streams)[number];
        const id = ++watchIds;
        listeners.set(id, (events) => {
          established();
          for (const event of events)
            for (const pair of bytesOf(event, 2))
              listener(Number(bytesOf(pair, 1)[0]?.toString('latin1', 1)));
        });
        const create = [...field(1, Buffer.from('e')), ...field(2, Buffer.from('f')), integerField(7, id)];
        stream.write(grpcFrame(field(1, Buffer.concat(create))));
        signal.addEventListener('abort', () => {
          listeners.delete(id);
          stream.write(grpcFrame(field(2, integerField(1, id))));
        });
      }),
  };
}

/** Replaces the watchers. */
async function watch(count: number): Promise<void> {
  watching.stop.abort();
  watching = { stop: new AbortController(), count };
  const { signal } = watching.stop;
  setMaxListeners(0, signal);
  await Promise.all(
    Array.from({ length: count }, (_, at) => contender.watch(at, (id) => onEvent(at, id), signal)),
  );
}

/** One writer at a fixed rate, so that every watcher must get the IDs in ascending order. */
async function deliver({ perSecond, runMs }: DeliveryOrder): Promise<Deliveries> {
  const [firstId, writes] = [ids + 1, Math.ceil((perSecond * runMs) / 1000)];
  const expected = writes * watching.count;
  const [startedMs, acknowledgedMs] = [new Float64Array(writes), new Float64Array(writes)];
  const deliveredMs = new Float64Array(expected);
  const received = new Uint32Array(watching.count);
  const complete = Promise.withResolvers<void>();
  let events = 0;
  onEvent = (watcher, id) => {
    if (id - firstId === received[watcher])
      deliveredMs[watcher * writes + received[watcher]++] = performance.now();
    if (++events === expected) complete.resolve();
  };
  const beginMs = performance.now();
  for (let at = 0; at < writes; at++) {
    await sleep(Math.max(0, beginMs + (1000 * at) / perSecond - performance.now()));
    startedMs[at] = performance.now();
    await contender.put(++ids);
    acknowledgedMs[at] = performance.now();
  }
  if (events < expected)
    await Promise.race([complete.promise, sleep(deliveryMaxMs, undefined, { ref: false })]);
  const since = (times: Float64Array): number[] =>
    ascending(Array.from(deliveredMs, (ms, at) => ms - (times[at % writes] ?? 0)));
  const delaysMs = since(startedMs);
  const inOrder = received.reduce((all, one) => all + one, 0);
  return {
    events,
    wrong: Math.max(events, expected) - inOrder,
    p50Ms: quantile(delaysMs, 0.5),
    p99Ms: quantile(delaysMs, 0.99),
    afterAckMs: quantile(since(acknowledgedMs), 0.5),
  };
}

/** Our inserts per second: into a database that is not watched, or into one that has a watcher. */
async function write({ isWatched, callers, runMs }: WriteOrder): Promise<number> {
  onEvent = () => undefined;
  await watch(0);
  await writer.enableWatch({ tables: isWatched ? ['events'] : [] });
  await watch(isWatched ? 1 : 0);
  return (await closedLoop(callers, runMs, () => contender.put(++ids))).perSecond;
}

async function warmUp(runMs: number): Promise<void> {
  onEvent = () => undefined;
  await closedLoop(1, runMs, () => contender.put(++ids));
}

serveParent({ useOurs, useEtcd, watch, warmUp, deliver, write });
