// Priorities in the pools of a real database. Endless queries hold the workers, so no result depends on their speed.
import type { ClusterError } from '@cluster/core';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { startNode } from '@cluster/manager/testing/cluster';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { libsqlClient, sqlite } from '../src/node.ts';
import { programOfSources } from './support/worker-program.ts';

const root = mkdtempSync(join(tmpdir(), 'priorities-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const count = (limit: string): string =>
  `WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c ${limit}) SELECT count(*) FROM c`;
const [endless, brief] = [count(''), count('WHERE x < 10')];
const timeoutMs = 120_000;
const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    (error: unknown) => (error as ClusterError).code,
  );

async function start(name: string, maxPendingQueries: number): Promise<ClusterNetworkManager> {
  const database = sqlite({
    dir: join(root, name),
    worker: programOfSources(root),
    writeTimeMaxMs: timeoutMs,
  });
  const node = await startNode({ database, maxPendingQueries });
  await node.query('CREATE TABLE t (n)');
  return node;
}

it('endless Low queries and dry runs leave a process to Critical ones, which displace the newest', async () => {
  const node = await start('endless', 12);
  const cancel = new AbortController();
  const low = Array.from({ length: 12 }, (_, at) =>
    codeOf(
      node.query(at < 3 ? `INSERT INTO t ${endless}` : endless, {
        priority: 'Low',
        signal: cancel.signal,
        timeoutMs,
      }),
    ),
  );
  const critical = { priority: 'Critical', timeoutMs } as const;
  await expect.poll(() => node.database?.load?.().queuedMs, { timeout: timeoutMs }).toBeGreaterThan(500);
  expect((await node.query(brief, critical)).rows).toEqual([[10]]);
  expect((await node.query(`INSERT INTO t ${brief}`, critical)).rowsAffected).toBe(1);
  for await (const row of node.rows(brief, critical)) expect(row).toEqual([10]);
  cancel.abort();
  expect(await Promise.all(low)).toEqual([
    ...Array<string>(11).fill('MANAGER_ABORTED'),
    'MANAGER_OVERLOADED',
  ]);
});

it('a Critical stream gets the next process, ahead of the Normal ones that wait', async () => {
  const node = await start('streams', 100);
  const rows = 'WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT x FROM c';
  const open = Array.from({ length: 4 }, () => node.rows(rows));
  await Promise.all(open.map((stream) => stream.next()));
  const order: string[] = [];
  const read = async (priority: 'Critical' | 'Normal'): Promise<void> => {
    for await (const [counted] of node.rows(brief, { priority })) if (counted === 10) order.push(priority);
  };
  const waiting = [...Array.from({ length: 3 }, () => read('Normal')), read('Critical')];
  await expect.poll(() => node.database?.load?.().queuedMs, { timeout: timeoutMs }).toBeGreaterThan(1000);
  await open[0]?.return(undefined);
  await Promise.all(waiting);
  await Promise.all(open.map((stream) => stream.return(undefined)));
  expect(order.slice(0, 2)).toContain('Critical');
});

it('without worker threads, a Critical query still arrives and overtakes a backlog', async () => {
  const node = await startNode({ database: sqlite({ dir: join(root, 'same-thread'), worker: null }) });
  const report = count('WHERE x < 200000');
  await node.query(report);
  let finished = 0;
  const low = Array.from({ length: 24 }, () =>
    node.query(report, { priority: 'Low', timeoutMs }).then(() => finished++),
  );
  await low[0];
  await new Promise((resolve) => setImmediate(resolve));
  await node.query(report, { priority: 'Critical', timeoutMs });
  expect(finished).toBeLessThan(12);
  await Promise.all(low);
});

it('the commit of an interactive transaction is known as such, and a batch is not', async () => {
  const node = await start('commit', 100);
  const database = node.database as ReturnType<typeof sqlite>;
  const admitWrite = database.admitWrite.bind(database);
  const seen: boolean[] = [];
  database.admitWrite = (sql, params, ...rest) => {
    seen.push(database.isInTransaction(sql, params));
    return admitWrite(sql, params, ...rest);
  };
  const client = libsqlClient(node);
  await client.batch(['INSERT INTO t VALUES (1)', 'INSERT INTO t VALUES (2)'], 'write');
  expect(seen.splice(0)).toEqual([false]);
  const transaction = await client.transaction('write');
  await transaction.execute('INSERT INTO t VALUES (3)');
  await transaction.commit();
  client.close();
  expect(seen).toEqual([true]);
});
