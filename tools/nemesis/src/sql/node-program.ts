/** One SQL node as a process. It also runs list-append clients: in process, and over HTTP or with a `ClusterClient` at any node. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger } from '@cluster/core';
import { ClusterClient, ClusterNetworkManager } from '@cluster/manager/node';
import { attachToParent, serveNode, startAndJoin, tellParent } from '@cluster/programs/child';
import type { ClientAccess, NodeConfig } from '@cluster/programs/cluster';
import { libsqlClient, sqlite } from '@cluster/sql';
import { serveSql } from '@cluster/sql/server';
import { createClient } from '@libsql/client/http';
import type { Step } from '../history/transaction.ts';
import { ListClients, type SqlClient } from './list-clients.ts';
import { listOf, nextId, nowNs, pick, record, schema } from './list-steps.ts';
import {
  coldText,
  type FromSqlNode,
  type SqlNodeSettings,
  type SqlNodeStatus,
  type ToSqlNode,
} from './protocol.ts';

const statusEveryMs = 200;
const patienceMs = 60_000;
/** A request to a paused or partitioned node is cancelled after this time. */
const requestTimeoutMs = 15_000;
const coldTable = `CREATE TABLE IF NOT EXISTS cold AS SELECT '${coldText}' AS value`;
/** These health checks also fail on a busy machine. */
const loadChecks: ReadonlySet<string> = new Set(['eventLoop', 'paths', 'members']);
const token = 'nemesis';
/** Small limits, so that a short run compacts its log, and a node that was down needs a snapshot. */
const raft = {
  snapshotEntries: 400,
  logTailEntries: 100,
  wal: { segmentBytes: 65_536, growthBytes: 16_384 },
};

const tell: (message: FromSqlNode) => void = tellParent;

async function main(): Promise<void> {
  const { options: own, seeds, readsStale } = attachToParent() as NodeConfig & SqlNodeSettings;
  const logger: Logger = {
    log: (level, text, fields) => {
      if (level === 'error') tell({ kind: 'logged', line: `${text} ${JSON.stringify(fields ?? {})}` });
    },
  };
  const database = sqlite({ dir: join(own.dataDir, 'sql') });
  const manager = await ClusterNetworkManager.create({ ...own, relay: false, raft, logger, database });
  manager.onEvent(({ type }) => {
    if (type === 'ReplicaCorrupt') tell({ kind: 'corrupt' });
  });
  const addresses = await startAndJoin(manager, seeds);
  const options = readsStale ? ({ consistency: 'stale' } as const) : {};
  const server = await serveSql(manager, { bind: '127.0.0.1:0', token, ...options });
  const url = await expose(server.url, own.bind.host);
  let urls: readonly string[] = [];
  let clients: Promise<ListClients> | null = null;
  let client: ClusterClient | null = null;
  let started: ListClients | null = null;
  const startClients = async (history: string, access: ClientAccess): Promise<ListClients> => {
    await createTables(manager);
    client = await ClusterClient.connect({ ...access, connectTimeoutMs: 10 * patienceMs });
    const connectors = {
      process: () => libsqlClient(manager, options),
      http: () => overHttp([pick(urls)]),
      balanced: () => overHttp(urls),
    };
    return (started = new ListClients(history, connectors, { process: manager, client }));
  };
  const status = async (): Promise<SqlNodeStatus> => {
    const { checks, reasons } = await manager.healthCheck();
    const { role, term } = manager.leadership.status();
    return {
      leaderTerm: role === 'leader' ? term : null,
      url,
      writes: started?.writes ?? 0,
      unusedPaths: started?.unusedPaths ?? null,
      problems: [
        ...reasons,
        ...checks
          .filter(({ ok, name }) => !ok && !loadChecks.has(name))
          .map(({ name, detail }) => `${name}: ${detail}`),
      ],
    };
  };
  const handle = async (message: ToSqlNode): Promise<void> => {
    switch (message.kind) {
      case 'open':
        ({ urls } = message);
        await (clients ??= startClients(message.history, message.access));
        return;
      case 'close':
        await (await clients)?.close();
        await client?.stop();
        return tell({ kind: 'closed' });
      case 'scan':
        return tell({ kind: 'scanned', digest: await scan(manager, message.history) });
    }
  };
  await serveNode({ addresses, statusEveryMs, status, handle, stop: () => manager.stop() });
}

/** Retried, because the node may start while there is no leader. */
async function createTables(manager: ClusterNetworkManager): Promise<void> {
  for (;;) {
    try {
      for (const sql of [schema, coldTable]) await manager.query(sql);
      return;
    } catch {
      await sleep(statusEveryMs);
    }
  }
}

/** A TCP proxy on the node's own address, because the server refuses plain HTTP anywhere but on loopback. @returns its URL. */
async function expose(url: string, host: string): Promise<string> {
  const { hostname, port } = new URL(url);
  const proxy = createServer({ noDelay: true }, (socket) => {
    pipeline(socket, connect({ host: hostname, port: Number(port), noDelay: true }), socket, () => undefined);
  });
  await once(proxy.listen(0, host), 'listening');
  return `http://${host}:${(proxy.address() as AddressInfo).port}`;
}

/** Each request goes to any of these nodes, as behind a load balancer. */
const overHttp = (urls: readonly string[]): SqlClient =>
  createClient({
    url: pick(urls),
    authToken: token,
    fetch: async (request: Request) =>
      fetch(new URL(new URL(request.url).pathname, pick(urls)), {
        method: request.method,
        headers: request.headers,
        body: request.method === 'GET' ? null : await request.arrayBuffer(),
        signal: AbortSignal.timeout(requestTimeoutMs),
      }),
  });

/** @returns a digest of all lists. */
async function scan(manager: ClusterNetworkManager, history: string): Promise<string> {
  const call = nowNs();
  const steps: Step[] = [];
  // In pages, because a result has a size limit. No client writes any more.
  for (let after = -1, isDone = false; !isDone; after = steps.at(-1)?.[1] ?? after) {
    const page = 'SELECT key, elements FROM lists WHERE key > ? ORDER BY key LIMIT 500';
    const { rows } = await manager.read(page, { params: [after], timeoutMs: patienceMs });
    for (const [key, elements] of rows) steps.push(['read', Number(key), listOf(elements)]);
    isDone = rows.length === 0;
  }
  const [[cold] = []] = (await manager.read('SELECT value FROM cold', { timeoutMs: patienceMs })).rows;
  if (cold !== coldText)
    throw new Error(`A row that nothing has updated has changed to ${JSON.stringify(cold)}.`);
  const via = `scan of ${manager.nodeId}`;
  record(history, { id: nextId(), via, steps, isScan: true, call, return: nowNs(), status: 'ok' });
  return createHash('sha256').update(JSON.stringify(steps)).digest('hex');
}

await main();
