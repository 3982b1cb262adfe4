// `cluster recover` on a SQL node whose Raft log was compacted without a snapshot.
import { readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterNetworkManager } from '@cluster/manager/node';
import { TestCluster } from '@cluster/manager/testing/cluster';
import { sqlite } from '@cluster/sql';
import { afterAll, expect, it } from 'vitest';
import { runCli } from '../src/node/program.ts';

const cluster = new TestCluster();
afterAll(() => cluster.stop());

const start = (dataDir: string): Promise<ClusterNetworkManager> =>
  cluster.startNode('n1', {
    voters: ['n1'],
    dataDir,
    database: sqlite({ dir: join(dataDir, 'sql'), worker: null }),
    raft: { snapshotEntries: 10, logTailEntries: 0 },
  });

it('recovers the compacted writes from the database, wherever that is', { timeout: 120_000 }, async () => {
  const [old, renewed] = [cluster.path('old'), cluster.path('renewed')];
  const node = await start(old);
  await node.query('CREATE TABLE t (n)');
  let rows = 0;
  const insert = () => node.query('INSERT INTO t VALUES (?)', { params: [++rows] });
  const isCompacted = async (): Promise<boolean> => {
    const entries = node.logEntries({ fromIndex: 1 });
    const outcome = await entries.next().catch((error) => error);
    await entries.return?.();
    return outcome.code === 'MANAGER_LOG_ENTRIES_GONE';
  };
  while (!(await isCompacted())) await insert();
  // The record of the compaction is durable with the next write.
  await insert();
  expect(readdirSync(join(old, 'snapshots')).filter((name) => !name.includes('meta'))).toEqual([]);
  await node.stop();

  let said = '';
  const recover = (...more: string[]): Promise<number> =>
    runCli(['recover', old, '--to', renewed, '--id', 'n1', ...more], {
      out: () => undefined,
      err: (text) => void (said += text),
      terminal: null,
      colour: false,
    });
  renameSync(join(old, 'sql'), cluster.path('elsewhere'));
  expect([await recover(), said]).toEqual([2, expect.stringContaining('--databases')]);
  expect(await recover('--databases', '../elsewhere')).toBe(0);
  expect(readdirSync(renewed)).not.toContain('scratch');
  const heir = await start(renewed);
  expect((await heir.read('SELECT count(*), max(n) FROM t')).rows).toEqual([[rows, rows]]);
});
