// `cluster recover` on a SQL node whose Raft log was compacted without a snapshot.
import { mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { sqlite } from '@cluster/sql';
import { expect, it, onTestFinished, vi } from 'vitest';
import { runCli } from '../src/node/program.ts';

async function start(dataDir: string): Promise<ClusterNetworkManager> {
  const manager = await ClusterNetworkManager.create({
    nodeId: 'n1',
    voters: ['n1'],
    dataDir,
    database: sqlite({ dir: join(dataDir, 'sql'), worker: null }),
    raft: { snapshotEntries: 10, logTailEntries: 0 },
    logger: silentLogger,
  });
  onTestFinished(() => manager.stop());
  await manager.start();
  return manager;
}

it('recovers the compacted writes from the database, wherever that is', { timeout: 120_000 }, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'cluster-recover-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  vi.stubEnv('XDG_CACHE_HOME', folder);
  const [old, renewed] = [join(folder, 'old'), join(folder, 'renewed')];
  const node = await start(old);
  await node.query('CREATE TABLE t (n)');
  let rows = 0;
  const snapshotFiles = (): string => readdirSync(join(old, 'snapshots')).join();
  while (snapshotFiles() !== 'meta-00000000-a,meta-00000000-b' || rows < 25)
    await node.query('INSERT INTO t VALUES (?)', { params: [++rows] });
  await node.stop();

  let said = '';
  const recover = (...more: string[]): Promise<number> =>
    runCli(['recover', old, '--to', renewed, '--id', 'n1', ...more], {
      out: () => undefined,
      err: (text) => void (said += text),
      terminal: null,
      colour: false,
    });
  renameSync(join(old, 'sql'), join(folder, 'elsewhere'));
  expect([await recover(), said]).toEqual([2, expect.stringContaining('--databases')]);
  expect(await recover('--databases', '../elsewhere')).toBe(0);
  expect(readdirSync(renewed)).not.toContain('scratch');
  const heir = await start(renewed);
  expect((await heir.read('SELECT count(*), max(n) FROM t')).rows).toEqual([[rows, rows]]);
});
