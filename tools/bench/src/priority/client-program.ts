/** The client of `bench priority`. One `ClusterClient` sends all calls, so that fair shares between clients cannot help. */
import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, silentLogger } from '@cluster/core';
import { describeError } from '@cluster/core/support';
import type { QueryOptions } from '@cluster/manager';
import { ClusterClient, type ConnectOptions } from '@cluster/manager/node';
import { serveParent } from '@cluster/programs/child';
import { closedLoop, type Throughput } from '../measure.ts';
import { ascending, quantile } from '../statistics.ts';

export type Work = 'read' | 'write' | 'report' | 'batch';

export interface ClosedOrder {
  readonly work: Work;
  readonly callers: number;
  readonly runMs: number;
}

export interface MixedOrder {
  /** The rate of Critical reads, and that of Critical writes. */
  readonly criticalPerSecond: number;
  /** Null: the cluster is idle otherwise. */
  readonly low: { readonly work: Work; readonly perSecond: number } | null;
  /** How long the Low work runs before the Critical calls begin. */
  readonly leadMs: number;
  readonly runMs: number;
}

export interface MixedRun {
  readonly p99Ms: Readonly<Record<'read' | 'write', number>>;
  readonly p50Ms: Readonly<Record<'read' | 'write', number>>;
  /** The error of each Critical call that failed or returned a wrong value. */
  readonly errors: readonly string[];
  /** Low calls that succeeded. */
  readonly lowPerSecond: number;
}

const rows = 30_000;
/** With smaller batches, five times the capacity is so many calls that the client's garbage collection sets the p99. */
const rowsPerBatch = 20_000;
const reportRows = 100_000;
const report = `WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < ${reportRows}) SELECT count(*) FROM c`;
const patient = { timeoutMs: 60_000 };

let client: ClusterClient;
/** The short writes. */
const writes = { sent: 0, acknowledged: 0 };

const below = (limit: number): number => Math.floor(Math.random() * limit);

function expectValue(found: unknown, wanted: number): void {
  if (found !== wanted) throw new Error(`The result is ${String(found)} instead of ${wanted}.`);
}

/** The benchmark measures the queues of the query path, and not the read barrier. */
const consistency = 'read-your-writes';

const works: Readonly<Record<Work, (options?: QueryOptions) => Promise<void>>> = {
  read: async (options) => {
    const id = below(rows);
    const result = await client.query('SELECT square FROM accounts WHERE id = ?', {
      params: [id],
      consistency,
      ...options,
    });
    expectValue(result.rows[0]?.[0], id * id);
  },
  write: async (options) => {
    writes.sent++;
    await client.query('UPDATE accounts SET edits = edits + 1 WHERE id = ?', {
      params: [below(rows)],
      ...options,
    });
    writes.acknowledged++;
  },
  report: async (options) =>
    expectValue((await client.query(report, { consistency, ...options })).rows[0]?.[0], reportRows),
  batch: async (options) => {
    const from = below(rows - rowsPerBatch);
    const sql = 'UPDATE items SET edits = edits + 1 WHERE id >= ? AND id < ?';
    const result = await client.query(sql, { params: [from, from + rowsPerBatch], ...options });
    expectValue(result.rowsAffected, rowsPerBatch);
  },
};

async function connect(options: ConnectOptions): Promise<void> {
  client = await ClusterClient.connect({ ...options, logger: silentLogger });
  const params = [JSON.stringify(Array(rows).fill(0))];
  for (const table of ['accounts', 'items']) {
    await client.query(
      `CREATE TABLE ${table} (id INTEGER PRIMARY KEY, square INTEGER, edits INTEGER)`,
      patient,
    );
    await client.query(`INSERT INTO ${table} SELECT key, key * key, 0 FROM json_each(?)`, {
      ...patient,
      params,
    });
  }
}

/** An open loop: a slow response delays no later call. `call` gets the time at which it was due. */
async function atRate<T>(
  perSecond: number,
  runMs: number,
  call: (dueMs: number) => Promise<T>,
): Promise<Promise<T>[]> {
  const startMs = performance.now();
  const calls: Promise<T>[] = [];
  for (let i = 0; i < (perSecond * runMs) / 1000; i++) {
    // Each call has a random time within its interval, so that the loops do not run in step.
    const dueMs = startMs + (1000 * (i + Math.random())) / perSecond;
    if (dueMs > performance.now()) await sleep(dueMs - performance.now());
    // A timer may fire slightly early.
    calls.push(call(Math.min(dueMs, performance.now())));
  }
  return calls;
}

/** The Low calls that are left at the end are cancelled, but only after the last Critical call has had `leadMs` to finish. */
async function runMixed({ criticalPerSecond, leadMs, low, runMs }: MixedOrder): Promise<MixedRun> {
  const cancel = new AbortController();
  setMaxListeners(0, cancel.signal);
  const errors: string[] = [];
  let lowDone = 0;
  const lowCall = (work: Work): Promise<unknown> =>
    works[work]({ priority: 'Low', signal: cancel.signal }).then(
      () => lowDone++,
      (error: unknown) => {
        // It may be shed, time out or be cancelled, but must not return a wrong result.
        if (!ClusterError.is(error)) errors.push(describeError(error));
      },
    );
  const critical = async (work: Work): Promise<Promise<number>[]> => {
    if (low !== null) await sleep(leadMs);
    return atRate(criticalPerSecond, runMs, async (dueMs) => {
      await works[work]({ priority: 'Critical' }).catch((error: unknown) =>
        errors.push(describeError(error)),
      );
      return performance.now() - dueMs;
    });
  };
  const startMs = performance.now();
  const [reads, written, lowCalls] = await Promise.all([
    critical('read'),
    critical('write'),
    low === null ? Promise.resolve([]) : atRate(low.perSecond, leadMs + runMs, () => lowCall(low.work)),
  ]);
  const lowPerSecond = (1000 * lowDone) / (performance.now() - startMs);
  await Promise.race([Promise.all([...reads, ...written]), sleep(leadMs)]);
  cancel.abort();
  const [readMs, writeMs] = [ascending(await Promise.all(reads)), ascending(await Promise.all(written))];
  await Promise.all(lowCalls);
  // The next run begins when the nodes have worked off what they had accepted.
  if (low !== null)
    for (const work of ['write', 'report'] as const) await works[work]({ ...patient, priority: 'Low' });
  const at = (share: number): MixedRun['p99Ms'] => ({
    read: quantile(readMs, share),
    write: quantile(writeMs, share),
  });
  return { p99Ms: at(0.99), p50Ms: at(0.5), errors, lowPerSecond };
}

async function storesEachWriteOnce(): Promise<boolean> {
  const sql = 'SELECT sum(edits) FROM accounts';
  const stored = Number((await client.query(sql, patient)).rows[0]?.[0]);
  return stored >= writes.acknowledged && stored <= writes.sent;
}

serveParent({
  connect,
  runClosed: ({ callers, runMs, work }: ClosedOrder): Promise<Throughput> =>
    closedLoop(callers, runMs, () => works[work]()),
  runMixed,
  storesEachWriteOnce,
});
