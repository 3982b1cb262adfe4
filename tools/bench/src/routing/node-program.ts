/** A node of `bench routing`: a manager with a database and an SQL HTTP port. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { formatAddress, silentLogger } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { sqlite } from '@cluster/sql';
import { serveSql } from '@cluster/sql/server';
import type { ManagerOrder } from '../manager/session-program.ts';
import { serveParent } from '../process/remote.ts';

/** The addresses of a node, as `host:port`. */
export interface NodeAddresses {
  readonly transport: string;
  readonly http: string;
}

let manager: ClusterNetworkManager;

async function startManager({ options, seeds }: ManagerOrder): Promise<string> {
  const worker = pathToFileURL(process.argv[2] ?? '');
  const database = sqlite({ dir: join(options.dataDir ?? '', 'sql'), worker });
  manager = await ClusterNetworkManager.create({ ...options, database, logger: silentLogger });
  await manager.start();
  if (seeds.length > 0) await manager.joinCluster([...seeds]);
  return formatAddress(manager.gossipAddress);
}

async function fill(): Promise<void> {
  await manager.query('CREATE TABLE squares (id INTEGER PRIMARY KEY, square INTEGER)');
  const ids = JSON.stringify(Array(1000).fill(0));
  await manager.query('INSERT INTO squares SELECT key, key * key FROM json_each(?)', { params: [ids] });
}

async function serve(): Promise<NodeAddresses> {
  await manager.query('SELECT count(*) FROM squares', { consistency: 'linearizable' });
  const { url } = await serveSql(manager, { bind: '127.0.0.1:0', consistency: 'stale' });
  return { transport: formatAddress(manager.transportAddress), http: new URL(url).host };
}

/** Blocks the event loop again and again, without using CPU time that the other processes need. */
function slowDown(stallMs: number): void {
  const cell = new Int32Array(new SharedArrayBuffer(4));
  setInterval(() => Atomics.wait(cell, 0, 0, stallMs), 1);
}

serveParent({
  startManager,
  waitForLeader: () => manager.leadership.waitForLeader({ timeoutMs: 30_000 }),
  fill,
  serve,
  slowDown,
});
