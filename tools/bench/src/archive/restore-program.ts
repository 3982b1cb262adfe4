/** The sole node of the restore cases of `bench archive`: it fills a database, or restores one. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { silentLogger } from '@cluster/core';
import { backupAt, ClusterNetworkManager, restoreHost } from '@cluster/manager/node';
import { serveParent } from '@cluster/programs/child';
import { sqlite } from '@cluster/sql';

export interface Restored {
  /** Until the data directory is written. */
  readonly writtenMs: number;
  /** Until its node has answered a query. */
  readonly servingMs: number;
  readonly peakBytes: number;
  readonly bytes: number;
}

interface Place {
  readonly dataDir: string;
  readonly to: string;
}

const [rowBytes, rowsPerWrite] = [1000, 500];
const call = { timeoutMs: 600_000 };

async function start(dataDir: string, to?: string): Promise<ClusterNetworkManager> {
  const node = await ClusterNetworkManager.create({
    nodeId: 'n1',
    voters: ['n1'],
    bind: { host: '127.0.0.1', port: 0 },
    dataDir,
    database: sqlite({ dir: join(dataDir, 'sql') }),
    logger: silentLogger,
    ...(to !== undefined && { backups: { to } }),
  });
  await node.start();
  return node;
}

/** Hexadecimal text compresses to half its size. */
async function fill({ dataDir, to, bytes }: Place & { readonly bytes: number }): Promise<void> {
  const node = await start(dataDir, to);
  await node.query('CREATE TABLE documents (body TEXT)', call);
  const insert = `INSERT INTO documents VALUES ${Array.from({ length: rowsPerWrite }, () => '(?)').join()}`;
  for (let written = 0; written < bytes; written += rowBytes * rowsPerWrite) {
    const text = randomBytes((rowBytes * rowsPerWrite) / 2).toString('hex');
    const params = Array.from({ length: rowsPerWrite }, (_, at) =>
      text.slice(at * rowBytes, (at + 1) * rowBytes),
    );
    await node.query(insert, { ...call, params });
  }
  for (const filledMs = Date.now(); ((await node.status()).backups?.pointMs ?? 0) <= filledMs;)
    await sleep(200);
  await node.stop();
}

async function restore({ dataDir, to }: Place): Promise<Restored> {
  const startMs = performance.now();
  await restoreHost(backupAt(to, 'latest'), { dataDir, nodeId: 'n1', voters: ['n1'] });
  const writtenMs = performance.now() - startMs;
  const node = await start(dataDir);
  const { rows } = await node.query('SELECT max(rowid) FROM documents', {
    ...call,
    consistency: 'linearizable',
  });
  const servingMs = performance.now() - startMs;
  const peakBytes = process.resourceUsage().maxRSS * 1024;
  await node.stop();
  return { writtenMs, servingMs, peakBytes, bytes: Number(rows[0]?.[0]) * rowBytes };
}

serveParent({ fill, restore });
