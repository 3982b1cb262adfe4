/** A contender of `bench routing`: it reads at a fixed rate, through `ClusterClient` or over HTTP. */
import { setTimeout as sleep } from 'node:timers/promises';
import { silentLogger } from '@cluster/core';
import { ClusterClient, type ConnectOptions } from '@cluster/manager/node';
import { serveParent } from '@cluster/programs/child';
import { lightClient } from '../sql/light-client.ts';
import { ascending, quantile } from '../statistics.ts';

export interface LoadOrder {
  readonly perSecond: number;
  readonly runMs: number;
}

export interface LoadRun {
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Reads that failed or returned a wrong value. */
  readonly failed: number;
}

const sql = 'SELECT square FROM squares WHERE id = ?';
let read: (id: number) => Promise<unknown>;

async function connect(options: ConnectOptions): Promise<void> {
  const client = await ClusterClient.connect({ ...options, logger: silentLogger });
  read = async (id) => (await client.query(sql, { params: [id], consistency: 'stale' })).rows[0]?.[0];
}

function useHttp(address: string): void {
  const execute = lightClient(`http://${address}`);
  read = async (id) => (await execute({ sql, args: [id] }))[0]?.[0]?.value;
}

/** An open loop: a slow response does not delay later reads, and latency counts from the time a read was due. */
async function run({ perSecond, runMs }: LoadOrder): Promise<LoadRun> {
  const startMs = performance.now();
  const reads: Promise<number>[] = [];
  let failed = 0;
  const timed = async (id: number, dueMs: number): Promise<number> => {
    if (Number(await read(id).catch(() => NaN)) !== id * id) failed++;
    return performance.now() - dueMs;
  };
  for (let i = 0; i < (perSecond * runMs) / 1000; i++) {
    const dueMs = startMs + (1000 * i) / perSecond;
    if (dueMs > performance.now()) await sleep(dueMs - performance.now());
    // A timer may fire slightly early.
    reads.push(timed(i % 1000, Math.min(dueMs, performance.now())));
  }
  const latenciesMs = ascending(await Promise.all(reads));
  return { p50Ms: quantile(latenciesMs, 0.5), p99Ms: quantile(latenciesMs, 0.99), failed };
}

serveParent({ connect, useHttp, run });
