/** The client of `bench placement`. Each write increments one row, so the size of the data stays the same. */
import { setTimeout as sleep } from 'node:timers/promises';
import { silentLogger } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import { ClusterClient, type ConnectOptions } from '@cluster/manager/node';
import { serveParent } from '@cluster/programs/child';
import { ascending, quantile, sum } from '../statistics.ts';

export interface WriteRun {
  readonly writes: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  readonly failed: number;
}

export interface WriteTotals {
  readonly acknowledged: number;
  readonly stored: number;
  /** The error of each failed write. */
  readonly errors: readonly string[];
}

const rowsPerInsert = 250;
const warmUpCallers = 16;
/** The moves saturate a small machine. The slowest write shows whether a shorter timeout would have failed. */
const patient = { timeoutMs: 40_000 };

let client: ClusterClient;
let groups: readonly number[] = [];
let rows = 0;
let acknowledged = 0;
let isRunning = false;
const errors: string[] = [];

const below = (limit: number): number => Math.floor(Math.random() * limit);

/** @param rowsPerShard of 1,000 bytes each, which also pass through the Raft log. */
async function fill(rowsPerShard: number): Promise<void> {
  rows = rowsPerShard;
  groups = (await client.shards(patient)).map(({ group }) => group);
  const params = [JSON.stringify(Array(rowsPerInsert).fill('x'.repeat(1000)))];
  await Promise.all(
    groups.map(async (group) => {
      const call = { ...patient, group };
      await client.query('CREATE TABLE notes (id INTEGER PRIMARY KEY, edits INTEGER, body TEXT)', call);
      for (let filled = 0; filled < rows; filled += rowsPerInsert)
        await client.query('INSERT INTO notes (edits, body) SELECT 0, value FROM json_each(?)', {
          ...call,
          params,
        });
    }),
  );
}

async function write(): Promise<void> {
  const call = { ...patient, group: groups[below(groups.length)] as number, params: [1 + below(rows)] };
  await client.query('UPDATE notes SET edits = edits + 1 WHERE id = ?', call).then(
    () => acknowledged++,
    (error: unknown) => errors.push(describeError(error)),
  );
}

async function warmUp(runMs: number): Promise<void> {
  const endMs = performance.now() + runMs;
  const caller = async (): Promise<void> => {
    while (performance.now() < endMs) await write();
  };
  await Promise.all(Array.from({ length: warmUpCallers }, caller));
}

/** An open loop until `stop`. Latency counts from the time that a write was due. */
async function run(perSecond: number): Promise<WriteRun> {
  const [startMs, failedBefore] = [performance.now(), errors.length];
  const latencies: Promise<number>[] = [];
  isRunning = true;
  for (;;) {
    const dueMs = startMs + (latencies.length * 1000) / perSecond;
    if (dueMs > performance.now()) await sleep(Math.ceil(dueMs - performance.now()));
    if (!isRunning) break;
    latencies.push(write().then(() => performance.now() - dueMs));
  }
  const sorted = ascending(await Promise.all(latencies));
  const [p99Ms, maxMs] = [quantile(sorted, 0.99), quantile(sorted, 1)];
  return { writes: latencies.length, p99Ms, maxMs, failed: errors.length - failedBefore };
}

async function totals(): Promise<WriteTotals> {
  const results = await Promise.all(
    groups.map((group) =>
      client.query('SELECT sum(edits) FROM notes', { group, consistency: 'linearizable' }),
    ),
  );
  return { acknowledged, errors, stored: sum(results.map((result) => Number(result.rows[0]?.[0]))) };
}

serveParent({
  connect: async (options: ConnectOptions) =>
    void (client = await ClusterClient.connect({ ...options, logger: silentLogger })),
  fill,
  warmUp,
  run,
  stop: () => void (isRunning = false),
  totals,
});
