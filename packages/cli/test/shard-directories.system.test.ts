// Wrong `shards` against real directories, also after a restore and a recovery.
import { existsSync, renameSync, rmSync } from 'node:fs';
import {
  ClusterNetworkManager,
  type CreateOptions,
  engineDatabase,
  planRecovery,
} from '@cluster/manager/node';
import { startCluster, type TestCluster } from '@cluster/manager/testing/cluster';
import { recoverLogs, restoreBackup, verifyBackup } from '@cluster/raft/node';
import { sqlite } from '@cluster/sql';
import { expect, test } from 'vitest';

const [foreign, mismatch] = [{ code: 'MANAGER_DATA_FOREIGN' }, { code: 'MANAGER_SHARDS_MISMATCH' }];
const alone = { voters: ['a'], coordination: false } as const;
const open = ({ dir }: { readonly dir: string }) => sqlite({ dir });

/** @param groups by the name of the shard and of its directory. */
const listed = (cluster: TestCluster, groups: Record<string, number>): CreateOptions => ({
  shards: Object.entries(groups).map(([name, group]) => ({
    group,
    name,
    database: sqlite({ dir: cluster.path(name) }),
  })),
});

async function fill(node: ClusterNetworkManager): Promise<void> {
  for (const group of [3, 4])
    await node.query(`CREATE TABLE t (k); INSERT INTO t VALUES ('of ${group}')`, { group });
}

async function expectRows(node: ClusterNetworkManager): Promise<void> {
  for (const group of [3, 4])
    expect((await node.query('SELECT k FROM t', { group })).rows).toEqual([[`of ${group}`]]);
  await node.stop();
}

test.each(['0.8', '0.7'])(
  'a directory of %s is refused for another group, and keeps its rows',
  async (release) => {
    const cluster = await startCluster([], (dataDir) => ({ ...alone, dataDir }));
    const start = (groups: Record<string, number>, main = 'first') =>
      cluster.startNode('a', listed(cluster, groups), { database: sqlite({ dir: cluster.path(main) }) });
    await fill(await start({ acme: 3, bolt: 4 }));
    await cluster.node('a').stop();
    if (release === '0.7')
      for (const file of [
        'acme/_cluster.group',
        'bolt/_cluster.group',
        'first/_cluster.group',
        'a/_cluster.shards',
      ])
        rmSync(cluster.path(file));
    for (const groups of [{ bolt: 3 }, { acme: 4, bolt: 3 }, { acme: 3, bolt: 5 }])
      await expect(start(groups)).rejects.toMatchObject(foreign);
    await expect(start({ bolt: 4 }, 'acme')).rejects.toMatchObject(foreign);
    await expect(start({ first: 3 }, 'second')).rejects.toMatchObject(foreign);
    await expect(cluster.startNode('a', { shards: { count: 2, open } })).rejects.toMatchObject(mismatch);
    // A refused start must not have erased what the directories belong to.
    await expect(start({ bolt: 3 })).rejects.toMatchObject(foreign);
    await expectRows(await start({ bolt: 4, acme: 3 }));
  },
);

test('without dataDir and a main database, the Raft log is found in any order, and a directory keeps its group when it moves', async () => {
  const cluster = await startCluster([], alone);
  // Release 0.7 put the log beside the first shard of the list.
  await fill(
    await cluster.startNode('a', listed(cluster, { bolt: 4, acme: 3 }), {
      dataDir: cluster.path('bolt/log'),
    }),
  );
  await cluster.node('a').stop();
  await expectRows(await cluster.startNode('a', listed(cluster, { acme: 3, bolt: 4 })));
  expect(existsSync(cluster.path('acme/log'))).toBe(false);
  renameSync(cluster.path('acme'), cluster.path('apex'));
  const database = engineDatabase({
    dir: cluster.path('apex'),
    classify: () => 'read',
    open: () => expect.unreachable(),
  });
  await expect(cluster.startNode('a', listed(cluster, { bolt: 4 }), { database })).rejects.toMatchObject(
    foreign,
  );
  await expectRows(await cluster.startNode('a', listed(cluster, { apex: 3, bolt: 4 })));
});

test('the count survives a restore and a recovery', async () => {
  const cluster = await startCluster([], alone);
  const start = (name: string, count: number) =>
    cluster.startNode('a', {
      dataDir: cluster.path(name),
      shards: { count, open: async (shard) => open(shard) },
    });
  const owner = (name: string) => ({ dataDir: cluster.path(name), nodeId: 'a', voters: ['a'] });
  const node = await start('old', 2);
  await fill(node);
  await node.backup(cluster.path('backup'));
  await node.stop();
  await expect(planRecovery([cluster.path('old')], [2])).rejects.toThrow('shard count');
  await restoreBackup(cluster.path('backup'), owner('restored'));
  for (const source of ['old', 'restored']) {
    const sources = [cluster.path(source)];
    await recoverLogs(sources, { ...(await planRecovery(sources)), ...owner(`from-${source}`) });
  }
  for (const name of ['old', 'restored', 'from-old', 'from-restored']) {
    for (const count of [1, 3]) await expect(start(name, count)).rejects.toMatchObject(mismatch);
    await expect(
      cluster.startNode('a', { dataDir: cluster.path(name) }, listed(cluster, { acme: 3 })),
    ).rejects.toMatchObject(mismatch);
    expect(existsSync(cluster.path(name, 'shard-5'))).toBe(false);
    await expectRows(await start(name, 2));
  }
});

test.each([
  [{ count: 0, open }, 'from 1 to 256, not 0'],
  [{ count: 257, open }, 'not 257'],
  [{ count: '2', open }, 'not string'],
  [{ count: 2 }, 'must be a function'],
  [{ count: 2, open, replicas: 4 }, "must be 3, 5 or 'all'"],
  [{ count: 2, open, replicas: 3 }, 'needs `voters: { expect }`'],
  [{ count: 2, open: () => undefined }, 'shard-3 has no database'],
  [{ count: 2, open: () => Promise.reject(new Error('no licence')) }, 'failed for shard-3'],
  [{ count: 2, open: ({ dir }: { dir: string }) => sqlite({ dir: dir.slice(0, -1) }) }, 'the same directory'],
  [{ count: 1, open: ({ dir }: { dir: string }) => sqlite({ dir: `${dir}0` }) }, 'shard-3 is not in'],
  [8, 'must be { count, open }'],
])('create() refuses the shards %j: %s', async (shards, problem) => {
  const cluster = await startCluster();
  await expect(cluster.startNode('a', (dataDir) => ({ dataDir, shards }) as object)).rejects.toMatchObject({
    code: 'MANAGER_CONFIG_INVALID',
    message: expect.stringContaining(problem),
  });
});

test('a count needs a data directory', async () => {
  await expect(ClusterNetworkManager.create({ shards: { count: 2, open } })).rejects.toThrow(
    'needs `dataDir`',
  );
});

test('a new shard does not get the group of another, and a new node starts once its exchanged groups are corrected', async () => {
  const cluster = await startCluster([], (dataDir) => ({ ...alone, dataDir }));
  const start = (groups: Record<string, number>) => cluster.startNode('a', listed(cluster, groups));
  await fill(await start({ acme: 3, bolt: 4 }));
  const join = (groups: Record<string, number>) =>
    cluster
      .join('b', {
        voters: [],
        shards: Object.entries(groups).map(([name, group]) => ({
          group,
          name,
          database: sqlite({ dir: cluster.path('b', name) }),
        })),
      })
      .then((node) => node.shards());
  await expect(join({ acme: 4, bolt: 3 })).rejects.toMatchObject(mismatch);
  await cluster.node('b').stop();
  expect(await join({ acme: 3, bolt: 4 })).toHaveLength(2);
  for (const node of cluster.nodes) await node.stop();
  await expect(start({ carol: 3, bolt: 4 })).rejects.toThrow('holds the data of shard acme');
  await expectRows(await start({ acme: 3, bolt: 4 }));
});

test('a shard of a restored 0.7 backup can be retired, and later backups say so', async () => {
  const cluster = await startCluster([], alone);
  const [file, dataDir] = [cluster.path('backup'), cluster.path('restored')];
  await fill(await cluster.startNode('a', listed(cluster, { acme: 3, bolt: 4 })));
  await cluster.node('a').backup(file);
  await cluster.node('a').stop();
  await restoreBackup(file, { dataDir, nodeId: 'a', voters: ['a'] });
  for (const path of ['restored/catalogue', 'acme']) rmSync(cluster.path(path), { recursive: true });
  await (
    await cluster.startNode('a', { dataDir, retiredShards: [4] }, listed(cluster, { acme: 3 }))
  ).backup(file);
  const warnings: string[] = [];
  await verifyBackup(file, { onWarning: (message) => void warnings.push(message) });
  expect(warnings).toEqual(['The backup omits the retired shard shard-4 (group 4).']);
});

test('a new shard does not get the group of one whose name only looks invented', async () => {
  const cluster = await startCluster([], (dataDir) => ({ ...alone, dataDir }));
  const start = (groups: Record<string, number>) => cluster.startNode('a', listed(cluster, groups));
  await fill(await start({ 'shard-3': 3, bolt: 4 }));
  await cluster.node('a').stop();
  for (let attempt = 0; attempt < 2; attempt++)
    await expect(start({ carol: 3, bolt: 4 })).rejects.toThrow('holds the data of shard shard-3');
  await expectRows(await start({ 'shard-3': 3, bolt: 4 }));
});
