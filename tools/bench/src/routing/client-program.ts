/** A contender of `bench routing`: it reads at a fixed rate, through `ClusterClient` or over HTTP. */
import { Agent, request } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { silentLogger } from '@cluster/core';
import { ClusterClient, type ConnectOptions } from '@cluster/manager/node';
import { serveParent } from '../process/remote.ts';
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

/** The part of a Hrana response that holds the first value. */
interface Pipeline {
  readonly results: readonly [{ response: { result: { rows: readonly [readonly [{ value: string }]] } } }];
}

const sql = 'SELECT square FROM squares WHERE id = ?';
const agent = new Agent({ keepAlive: true });
let read: (id: number) => Promise<unknown>;

async function connect(options: ConnectOptions): Promise<void> {
  const client = await ClusterClient.connect({ ...options, logger: silentLogger });
  read = async (id) => (await client.query(sql, { params: [id], consistency: 'stale' })).rows[0]?.[0];
}

function useHttp(address: string): void {
  read = async (id) => {
    const stmt = { sql, args: [{ type: 'integer', value: String(id) }] };
    const body = await new Promise((resolve, reject) => {
      request(`http://${address}/v2/pipeline`, { method: 'POST', agent }, (response) =>
        resolve(json(response)),
      )
        .on('error', reject)
        .end(JSON.stringify({ requests: [{ type: 'execute', stmt }, { type: 'close' }] }));
    });
    return (body as Pipeline).results[0].response.result.rows[0][0].value;
  };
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
