/** A SQL node for `sqlite-upgrade.system.test.ts`, which bundles it with the current packages and with those of a release. */
import { join } from 'node:path';
import type { SqlValue } from '@cluster/manager';
import type { ClusterNetworkManager, CreateOptions } from '@cluster/manager/node';
import { attachToParent } from '@cluster/programs/child';
import { runNode } from '@cluster/programs/node';
import { sqlite } from '@cluster/sql';

const { directory, ...options } = attachToParent() as CreateOptions & { readonly directory: string };
const [logged, events]: [string[], string[]] = [[], []];
const database = sqlite({ dir: join(directory, 'sql') });
const logger = { log: (_level: string, message: string) => void logged.push(message) };

async function recordEvents(node: ClusterNetworkManager): Promise<void> {
  for await (const event of node.events())
    if (/^(?:Replica|CopyDiffers)/.test(event.type))
      events.push('error' in event ? `${event.type}: ${String(event.error)}` : event.type);
}

function callsOf(node: ClusterNetworkManager) {
  void recordEvents(node);
  return {
    query: async (sql: string) => (await node.query(sql)).rows,
    queryWith: async ([sql, ...params]: [string, ...SqlValue[]]) => (await node.query(sql, { params })).rows,
    /** Reads this node's own replica. */
    local: async (sql: string) => (await database.read(sql)).rows,
    isReady: async () => (await node.healthCheck()).ready,
    engines: async () => (await node.status()).nodes.map(({ id, engine }) => `${id}: ${engine}`).toSorted(),
    history: () => ({ logged, events }),
    backup: (path: string) => node.backup(path).then(() => null),
    stop: () => node.stop(),
  };
}

export type Calls = ReturnType<typeof callsOf> & { join(seeds: readonly string[]): void };

const dataDir = join(directory, 'log');
await runNode({ ...options, dataDir, database, logger, queryTimeoutMs: 120_000 }, callsOf);
