// One node of a partitioned key-value store: `PUT /key` writes, `GET /key` reads, and `GET /` shows the assignment.
// See docs/guides/own-partitions.md. It imports ../leveldb/leveldb.ts.
//
//   npm install ../cluster/release/single/cluster-{balancer,core,health,leases,manager,raft,sessions,swim,transactions,transport}-*.tgz classic-level
//   npx tsx server.ts --id n1 --rack a --port 7010 --join 127.0.0.1:7010,127.0.0.1:7020
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { ClusterError, ClusterNetworkManager } from '@cluster/manager/node';
import { openGroupStore } from '@cluster/raft/node';
import { Assignment, decode, encode, partitionOf, type Placement, plan } from './placement.ts';
import { replicas, type Request } from './replicas.ts';

const option = (value: string) => ({ type: 'string', default: value }) as const;
const { values: flags } = parseArgs({
  options: {
    id: option('n1'),
    rack: option('a'),
    port: option('7010'), // gossip; the transport uses the next port, and HTTP the one after that
    join: option('127.0.0.1:7010'),
    nodes: option('6'), // the initial placement waits for this many
    'replace-after-ms': option('300000'),
    'log-bytes': option('4194304'),
  },
});
const replaceAfterMs = Number(flags['replace-after-ms']);
const [nodeId, port, logBytes] = [flags.id, Number(flags.port), Number(flags['log-bytes'])];
const timings = { heartbeatMs: 100, electionTimeoutMinMs: 1000, electionTimeoutMaxMs: 2000 };

const assignment = new Assignment(); // current only on the voters of the main group
let placements: Placement[] = []; // this node's latest copy
const manager = await ClusterNetworkManager.create(`127.0.0.1:${port}`, {
  nodeId,
  rack: flags.rack,
  transport: { bind: `127.0.0.1:${port + 1}` },
  join: flags.join.split(','),
  voters: { expect: 3, replaceAfterMs },
  dataDir: `data/${nodeId}/manager`,
  stateMachine: assignment,
  raft: timings,
  replicas: {
    replicasOf(key) {
      const placement = placements[partitionOf(key)];
      return placement?.wanted.filter((id) => placement.voters.includes(id));
    },
  },
});
await manager.start();

// The defaults suit one large group. Here every partition retains its own Raft log.
const store = await openGroupStore({
  nodeId,
  dataDir: `data/${nodeId}/partitions`,
  wal: { segmentBytes: logBytes },
});
const { follow, serve } = replicas(manager, store, rpc, {
  snapshotBytes: logBytes,
  logTailBytes: logBytes / 4,
  snapshotBytesPerSecondTotalMax: 32 * 2 ** 20,
  ...timings,
});

/** Registers a JSON request handler on this node, and returns a function that calls it on any node. */
function rpc<In, Out>(topic: string, handle: (input: In) => Promise<Out>) {
  const pack = (value: unknown) => ({ kind: 'Custom', topic, body: encode({ value }) }) as const;
  const unpack = <T>(message: unknown) => decode<{ value: T }>((message as { body: Uint8Array }).body).value;
  manager.onMessage('Custom', async (message) => pack(await handle(unpack<In>(message))), { topic });
  return async (to: string, input: In, timeoutMs: number) =>
    unpack<Out>(await manager.sendMessage(to, pack(input), { timeoutMs, failFast: true }));
}
const serveAt = rpc('request', serve);
const readAssignment = rpc('assignment', () => manager.barrier().then(() => assignment.placements));

/** Routes a request to a replica. A write is retried only if it was certainly not applied. */
async function execute(request: Request) {
  for (const endMs = performance.now() + 15_000; performance.now() < endMs; await sleep(100)) {
    const route = await manager.routeQuery(request[0], { key: request[1] }).catch(() => undefined);
    if (route === undefined) continue;
    try {
      const rows = await serveAt(route.nodeId, request, 12_000);
      route.done({ ok: rows !== undefined });
      if (rows !== undefined) return rows;
    } catch (error) {
      route.done({ ok: false });
      if (request[0] === 'PUT' && !(ClusterError.is(error) && error.retry === 'safe')) throw error;
    }
  }
  throw new Error(`Partition ${partitionOf(request[1])} was unavailable for 15 s.`);
}

createServer(async (request, response) => {
  try {
    const [key, isWrite] = [request.url!.slice(1), request.method === 'PUT'];
    if (!isWrite && request.method !== 'GET') return void response.writeHead(405).end();
    if (!isWrite && key === '') return void response.end(encode(placements));
    const [row] = await execute(isWrite ? ['PUT', key, await text(request)] : ['GET', key]);
    response.writeHead(row === undefined ? 404 : 200).end(isWrite ? undefined : row?.[1]);
  } catch (error) {
    response.writeHead(503).end(String(error)); // a write may have been applied
  }
}).listen(port + 2, '127.0.0.1');

// Every node tracks the downtimes, so a new leader continues where the former one stopped.
const lastAliveMs = new Map<string, number>();
function isLost(id: string) {
  if (!lastAliveMs.has(id)) lastAliveMs.set(id, performance.now());
  return performance.now() - lastAliveMs.get(id)! > replaceAfterMs;
}

// Every step is idempotent, so the next round retries one that has failed.
const warn = (error: unknown) => console.warn(String(error));
for (; ; await sleep(500)) {
  try {
    for (const { id } of manager.getAliveMembers()) lastAliveMs.set(id, performance.now());
    const leaderId = await manager.leadership.waitForLeader({ timeoutMs: 5000 });
    placements = await readAssignment(leaderId, undefined, 5000);
    await Promise.all(placements.map((placement) => follow(placement).catch(warn)));
    const isEarly = placements.length === 0 && manager.getAliveMembers().length < Number(flags.nodes);
    if (leaderId !== nodeId || isEarly) continue;
    const updates = plan(placements, manager.getClusterMembers(), isLost);
    if (updates.length > 0) await manager.propose(encode(updates));
  } catch (error) {
    warn(error);
  }
}
