// A learner of 0.8 has stored invented names for the shards of voters that reported only their groups.
import { expect, onTestFinished, test, vi } from 'vitest';
import { CatalogueFile } from '../../src/replication/catalogue/catalogue-file.ts';
import { numberedShard, type ShardInfo } from '../../src/replication/catalogue/catalogue.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';
import { KvDatabase } from '@cluster/transactions/testing';

const named = (...names: readonly string[]): ShardInfo[] =>
  names.map((name, at) => ({ group: 3 + at, name }));
const own = named('shard-1', 'shard-2', 'shard-3');
const invented = { count: null, shards: [3, 4, 5].map(numberedShard), retired: [] };

function clusterWith(shards: () => readonly ShardInfo[]): SimulatedCluster {
  const cluster = new SimulatedCluster('n1', 'n2');
  cluster.createOptions = () => ({ shards: shards().map((one) => ({ ...one, database: new KvDatabase() })) });
  return cluster;
}

/** From now on, group 3 has a new directory. @returns what records the directories. */
function replaceDirectory(): () => Promise<void> {
  const open = CatalogueFile.open.bind(CatalogueFile);
  const claim = vi.fn(async (): Promise<void> => undefined);
  const databases = { replaced: [3], claim, bind: async () => undefined, unclaim: async () => undefined };
  const spy = vi
    .spyOn(CatalogueFile, 'open')
    .mockImplementation((directory, ...rest) => open(Object.assign(directory, { databases }), ...rest));
  onTestFinished(() => spy.mockRestore());
  return claim;
}

test('a learner starts with the names that 0.8 has invented, and replaces them', async () => {
  const cluster = clusterWith(() => own);
  const { world } = cluster;
  await cluster.start('n1', { voters: ['n1'] });
  await cluster.start('n2', { voters: [], join: cluster.seeds('n1') });
  await world.settle(cluster.at('n1').addNode({ id: 'n2' }, { voter: false }));
  await world.pass(2000);
  await world.settle(cluster.at('n2').stop());
  const disk = world.diskOf('n2');
  disk.writeFile('shards.json', Buffer.from(JSON.stringify({ catalogue: invented, isConfirmed: true })));
  const claim = replaceDirectory();
  await cluster.start('n2');
  expect(claim).toHaveBeenCalledOnce();
  await world.pass(2000);
  expect(await world.settle(cluster.at('n2').shards())).toEqual(own);
  expect(
    JSON.parse(Buffer.from(disk.readFiles().get('shards.json') ?? []).toString()).catalogue.shards,
  ).toEqual(own);
  expect(cluster.warnings.filter((line) => line.includes('renamed'))).toEqual([]);
});

test('names that only look invented cannot be exchanged', async () => {
  let shards = named('shard-3', 'shard-4');
  const cluster = clusterWith(() => shards);
  await cluster.start('n1', { voters: ['n1'] });
  await cluster.world.pass(2000);
  shards = named('shard-4', 'shard-3');
  for (let attempt = 0; attempt < 2; attempt++)
    await expect(cluster.start('n1')).rejects.toMatchObject({ code: 'MANAGER_SHARDS_MISMATCH' });
  shards = named('shard-3', 'shard-4');
  await cluster.start('n1');
  expect(await cluster.world.settle(cluster.at('n1').shards())).toEqual(shards);

  const claim = replaceDirectory();
  shards = named('acme', 'shard-4');
  await expect(cluster.start('n1')).rejects.toThrow('which holds the data of shard shard-3');
  expect(claim).not.toHaveBeenCalled();
});
