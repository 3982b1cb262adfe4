/** Runs `docs/examples/leveldb` from the packed packages. `leveldb.night.test.ts` repeats the lifecycle with 1 GiB. */
import { readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { QueryEngine } from '@cluster/manager/node';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { installExample, LevelCluster, voters } from './leveldb/cluster.ts';
import { mebibyte, runLifecycle } from './leveldb/lifecycle.ts';
import { Workload } from './leveldb/workload.ts';
import { expectedLines, packTimeoutMs, type Project } from './testing.ts';

const raft = {
  snapshotEntries: 40,
  logTailEntries: 30,
  wal: { segmentBytes: 262_144, growthBytes: 262_144 },
};
let project: Project;

beforeAll(async () => {
  project = await installExample();
  return () => project.remove();
}, packTimeoutMs);

it('cluster.ts prints what its comments say', async () => {
  const lines = (await project.run('cluster.ts')).trimEnd().split('\n');
  expect(lines).toEqual(expectedLines(readFileSync(join(project.directory, 'cluster.ts'), 'utf8')));
});

it('GET tells an empty value from a missing key, and SCAN omits the metadata', async () => {
  const { open } = (await import(join(project.directory, 'leveldb.js'))) as {
    open: (path: string) => Promise<QueryEngine>;
  };
  const engine = await open(join(project.directory, 'reads'));
  onTestFinished(async () => {
    await engine.close();
  });
  const pairs = [
    ['a', ''],
    ['ÿ', 'é'],
  ];
  await engine.apply({
    entries: pairs.map((params, index) => ({ index, command: { statement: 'PUT', params } })),
    watchedTables: new Set(),
    complete: () => [['i1', Uint8Array.of(1)]],
  });
  const read = async (statement: string, key: string): Promise<unknown> =>
    (await engine.read({ statement, params: [key] }, new AbortController().signal)).rows;
  expect(await read('GET', 'a')).toEqual([['a', '']]);
  expect(await read('GET', 'ÿi1')).toEqual([]);
  expect(await read('SCAN', '')).toEqual(pairs);
  expect(await read('SCAN', 'a')).toEqual([['ÿ', 'é']]);
});

it('refuses to import a store with a key that starts with 0xff', async () => {
  const program = `
    import { existsSync } from 'node:fs';
    import { importEngine } from '@cluster/raft/node';
    import { ClassicLevel } from 'classic-level';
    import { open } from './leveldb.ts';
    const db = new ClassicLevel('binary-keys', { keyEncoding: 'buffer' });
    await db.open();
    await db.batch().put(Buffer.of(1), 'seen').put(Buffer.of(0xff, 1), 'hidden').write();
    await db.close();
    const options = { path: 'binary-keys', open, dataDir: 'imported', nodeId: 'a' };
    console.log(await importEngine(options).catch((error) => error.code), existsSync('imported'));`;
  writeFileSync(join(project.directory, 'import.ts'), program);
  expect((await project.run('import.ts')).trim()).toBe('RAFT_ENGINE_NOT_EMPTY false');
});

/** Restarts all nodes without LevelDB's unsynced writes. The data fits into its write buffer, so only `flush()` moves any to a table. */
async function cutPower(skipsFlush: boolean): Promise<{ cluster: LevelCluster; workload: Workload }> {
  const cluster = await LevelCluster.form(project, { raft, skipsFlush });
  const workload = new Workload(await cluster.connect());
  const firstIndex = await workload.append();
  for (let round = 0; round < 6; round++) {
    await Promise.all([workload.put(1), workload.append(20)]);
    // A lagging node would get a snapshot, which is a durable copy of the data.
    await cluster.caughtUp();
  }
  for (const id of voters) await cluster.compacted(id, firstIndex);
  await workload.append();
  await workload.verify(cluster);
  await cluster.kill(voters);
  const logs = voters
    .flatMap((id) => readdirSync(cluster.path(id, 'engine')).map((name) => cluster.path(id, 'engine', name)))
    .filter((path) => path.endsWith('.log') && statSync(path).size > 0);
  expect(logs).not.toEqual([]);
  for (const path of logs) truncateSync(path);
  await Promise.all(voters.map((id) => cluster.start(id)));
  return { cluster, workload };
}

describe.skipIf(process.platform !== 'linux')('three processes (Linux only)', () => {
  it(
    'keep all keys through crashes, a new node, a rolling restart, a restore and a recovery',
    { timeout: 600_000 },
    async () => {
      // With so short a Raft log, each restart needs a snapshot. The data still exceeds LevelDB's write buffer.
      const peaks = await runLifecycle(project, 6 * mebibyte, raft, 16_384);
      // The night test compares these, and would pass without any samples.
      for (const { rssAnon } of peaks.values()) expect(rssAnon).toBeGreaterThan(0);
    },
  );

  it('lose nothing if all drop their unsynced writes after a log compaction', async () => {
    const { cluster, workload } = await cutPower(false);
    await cluster.settle();
    await workload.append();
    await expect(workload.verify(cluster)).resolves.toBeUndefined();
  });

  it('report the loss, and serve nothing, if their flush() did nothing', async () => {
    const { cluster, workload } = await cutPower(true);
    await expect(workload.verify(cluster)).rejects.toThrow('RAFT_STATE_CORRUPT');
    for (const id of voters) {
      const { reasons } = await cluster.call<{ reasons: string[] }>(id, 'health');
      expect(reasons.join()).toContain('has applied index 0, but the Raft log is compacted');
    }
  });
});
