// A storage engine whose data is outside the directory of its shard, and so outlives a deleted replica.
import { existsSync, writeFileSync } from 'node:fs';
import { afterEach, expect, it, vi } from 'vitest';
import { engineDatabase, type QueryEngine } from '../../src/node.ts';
import { ShardHost } from '../../src/replication/hosting/shard-host.ts';
import { ShardStore } from '../../src/replication/hosting/shard-store-adapter.ts';
import { startCluster } from '../test-cluster.ts';

afterEach(() => void vi.restoreAllMocks());

const refusal = { code: 'RAFT_ENGINE_NOT_EMPTY', message: expect.stringContaining('empty that engine') };
const fail = (): Promise<never> => Promise.reject(new Error('store is down'));

/** A single node with one row in its shard. */
async function setUp() {
  const server = { rows: [] as string[], metadata: new Map<string, Uint8Array>() };
  const bugs: Partial<QueryEngine<[string]>> = {};
  const open = (): QueryEngine<[string]> => ({
    apply(batch) {
      server.rows.push(...batch.entries.map(({ command }) => command.statement));
      for (const [key, value] of batch.complete(batch.entries.map(() => undefined)))
        if (value === null) server.metadata.delete(key);
        else server.metadata.set(key, value);
    },
    read: () => ({ columns: [], rows: [] }),
    metadata: () => [...server.metadata.values()],
    snapshot: () => server.rows.map((row): [string] => [row]),
    async install(batches) {
      server.metadata.clear();
      server.rows = [];
      for await (const records of batches) server.rows.push(...records.flat());
    },
    flush: () => undefined,
    close: () => undefined,
    ...bugs,
  });
  const starts = vi.spyOn(ShardHost.prototype, 'start');
  const cluster = await startCluster(['a'], (dataDir) => ({
    dataDir,
    coordination: false,
    shards: { count: 1, open: ({ dir }) => engineDatabase({ dir, open, classify: () => 'write' }) },
  }));
  await cluster.node('a').query('row', { group: 3 });
  const host = (): ShardHost => starts.mock.contexts.at(-1) as ShardHost;
  const remove = (isConfirmed: boolean): Promise<void> =>
    host().exclusively(3, (replica) => replica.delete({ isConfirmed }));
  return { bugs, cluster, host, remove, server };
}

it('is overwritten by the next replica after a confirmed deletion, also after a restart', async () => {
  const { cluster, host, remove, server } = await setUp();
  await remove(true);
  expect(server.rows).toEqual(['row']);
  await cluster.restart('a');
  expect([host().stateOf(3), server.rows, server.metadata.size]).toEqual(['open', [], 0]);
  expect(existsSync(cluster.path('a', 'shards', 'shard-3.deleted.json'))).toBe(false);
});

it('is kept if its metadata has changed since, until the operator empties the engine', async () => {
  const { cluster, host, remove, server } = await setUp();
  await remove(true);
  server.metadata.delete([...server.metadata.keys()].find((key) => key.startsWith('r')) as string);
  await expect(host().open(3)).rejects.toMatchObject(refusal);
  expect([host().stateOf(3), server.rows]).toEqual(['absent', ['row']]);
  expect(existsSync(cluster.path('a', 'shard-3'))).toBe(false);
  server.metadata.clear();
  await expect(host().open(3)).rejects.toMatchObject(refusal);
  server.rows = [];
  await host().open(3);
});

it('is kept if it was set aside, even after a confirmed deletion that stopped before its tombstone', async () => {
  const { host, remove, server } = await setUp();
  vi.spyOn(ShardStore.prototype, 'delete').mockImplementationOnce(fail);
  await expect(remove(true)).rejects.toThrow('store is down');
  await remove(false);
  await remove(true);
  await expect(host().open(3)).rejects.toMatchObject(refusal);
  expect(server.rows).toEqual(['row']);
});

it('is cleared again if that was interrupted', async () => {
  const { bugs, host, remove, server } = await setUp();
  await remove(true);
  bugs.install = () => (server.metadata.clear(), fail());
  await expect(host().open(3)).rejects.toThrow('store is down');
  delete bugs.install;
  await host().open(3);
  expect(server.rows).toEqual([]);
});

it('is cleared at the deletion if it is part of a snapshot, which has no metadata', async () => {
  const { cluster, host, remove, server } = await setUp();
  await host().close(3);
  server.metadata.clear();
  writeFileSync(cluster.path('a', 'shard-3', 'engine.installing'), '');
  await remove(true);
  expect(server.rows).toEqual([]);
});

it('does not block the deletion if the engine fails, and is then kept', async () => {
  const { bugs, host, remove } = await setUp();
  bugs.metadata = fail;
  await remove(true);
  delete bugs.metadata;
  await expect(host().open(3)).rejects.toMatchObject(refusal);
});
