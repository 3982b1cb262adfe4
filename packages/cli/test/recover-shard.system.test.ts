// `cluster recover --shard` on real SQL nodes, whose Raft logs are compacted without a snapshot.
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { startCluster } from '@cluster/manager/testing/cluster';
import { sqlite } from '@cluster/sql';
import { expect, it } from 'vitest';
import { runCli } from '../src/node/program.ts';

const patiently = { timeoutMs: 60_000 };

it('recovers a shard from a backup, and then from a survivor', { timeout: 240_000 }, async () => {
  const nodes = ['a', 'b', 'c'];
  const cluster = await startCluster(nodes, (dataDir) => ({
    dataDir,
    database: sqlite({ dir: `${dataDir}/sql`, worker: null }),
    shards: { count: 2, open: ({ dir }) => sqlite({ dir, worker: null }) },
    raft: { snapshotEntries: 10, logTailEntries: 0 },
  }));
  const query = async (group: number, sql: string, node = 'a'): Promise<unknown> =>
    (await cluster.node(node).query(sql, { group, consistency: 'linearizable', ...patiently })).rows[0]?.[0];
  const insert = async (rows: number): Promise<void> => {
    for (let n = 0; n < rows; n++) await query(3, 'INSERT INTO t VALUES (1)');
  };
  const run = async (...flags: string[]): Promise<{ code: number; said: string }> => {
    let said = '';
    const out = (text: string): void => void (said += text);
    const args = ['recover', '--shard', '3', '--data', cluster.path('b'), ...flags];
    return { code: await runCli(args, { out, err: out, terminal: null, colour: false }), said };
  };
  const recover = async (...flags: string[]): Promise<string> => {
    const plan = await run(...flags);
    expect(plan).toEqual({ code: 1, said: expect.stringContaining('Nothing has changed') });
    const { code, said } = await run(...flags, '--confirm', plan.said.trim().slice(-8));
    expect({ code, said }).toEqual({ code: 0, said: expect.stringContaining('was recovered') });
    return said;
  };
  const restartWithout = async (pathsOf: (id: string) => readonly string[]): Promise<void> => {
    await Promise.all(cluster.nodes.map((node) => node.stop()));
    for (const id of nodes)
      for (const path of pathsOf(id)) rmSync(cluster.path(id, path), { recursive: true });
    for (const id of nodes) await cluster.restart(id);
  };
  const countsOf = (): Promise<unknown[]> =>
    Promise.all(nodes.map((id) => query(3, 'SELECT count(*) FROM t', id)));

  for (const group of [3, 4]) await query(group, 'CREATE TABLE t (n)');
  await insert(5);
  await cluster.node('b').backup(cluster.path('backup'));
  await insert(30);
  expect(await run()).toEqual({ code: 1, said: expect.stringContaining('it has a quorum') });

  await restartWithout((id) => [
    'shard-3',
    ...readdirSync(cluster.path(id, 'shards/snapshots')).flatMap((name) =>
      name.startsWith('00000003') ? `shards/snapshots/${name}` : [],
    ),
  ]);
  await Promise.all([recover('--backup', cluster.path('backup')), query(4, 'INSERT INTO t VALUES (1)')]);
  await insert(30);
  expect(await countsOf()).toEqual([35, 35, 35]);
  expect(await query(4, 'SELECT count(*) FROM t')).toBe(1);
  await expect.poll(() => cluster.node('a').survives().nodes, { timeout: 60_000 }).toBe(1);
  await insert(30);

  await restartWithout((id) => (id === 'a' ? [] : ['shards', 'shard-3', 'shard-4']));
  expect(await recover()).toContain('shard-3 was recovered from a.');
  await insert(1);
  expect(await countsOf()).toEqual([66, 66, 66]);
  expect(existsSync(cluster.path('a', 'set-aside/shard-3.2/database'))).toBe(true);
});
