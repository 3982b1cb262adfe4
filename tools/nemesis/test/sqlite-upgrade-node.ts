/** A SQL node for `sqlite-upgrade.system.test.ts`, which bundles it with the current packages and with those of a release. */
import { join } from 'node:path';
import type { SqlValue } from '@cluster/manager';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { sqlite } from '@cluster/sql';

const [nodeId = '', directory = '', voters = '', bind = ''] = process.argv.slice(2);
const [logged, events]: [string[], string[]] = [[], []];
const database = sqlite({ dir: join(directory, 'sql') });
const manager = await ClusterNetworkManager.create({
  nodeId,
  voters: voters.split(','),
  bind,
  dataDir: join(directory, 'log'),
  database,
  queryTimeoutMs: 120_000,
  logger: { log: (_level: string, message: string) => void logged.push(message) },
});

const calls = {
  join: (seeds: readonly string[]) => manager.joinCluster(seeds).then(() => null),
  query: async (sql: string, params: readonly SqlValue[] = []) => (await manager.query(sql, { params })).rows,
  /** Reads this node's own replica. */
  local: async (sql: string) => (await database.read(sql)).rows,
  isReady: async () => (await manager.healthCheck()).ready,
  engines: async () => (await manager.status()).nodes.map(({ id, engine }) => `${id}: ${engine}`).toSorted(),
  history: () => ({ logged, events }),
  backup: (path: string) => manager.backup(path).then(() => null),
  stop: () => manager.stop(),
};

export type Calls = typeof calls;
export type Request = readonly [id: number, call: keyof Calls, args: readonly unknown[]];
export type Response = readonly [id: number, value: unknown, error?: string];

async function respond([id, call, args]: Request): Promise<Response> {
  try {
    return [id, await (calls[call] as (...all: readonly unknown[]) => unknown)(...args)];
  } catch (error) {
    return [id, null, String(error)];
  }
}

async function recordEvents(): Promise<void> {
  for await (const event of manager.events())
    if (/^(?:Replica|CopyDiffers)/.test(event.type))
      events.push('error' in event ? `${event.type}: ${String(event.error)}` : event.type);
}

process.on('disconnect', () => process.exit(1));
void recordEvents();
await manager.start();
process.on('message', (request: Request) => void respond(request).then((one) => process.send?.(one)));
process.send?.([0, null] satisfies Response);
