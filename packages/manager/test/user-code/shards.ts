/** The calls into user code when the replica of a shard is deleted and opened again. */
import { expect, vi } from 'vitest';
import { ShardHost } from '../../src/replication/hosting/shard-host.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';
import { StoredKvDatabase } from '../stored-kv-database.ts';
import { outcome, resultIgnored, type Row } from './table.ts';

type Call = () => Promise<void>;

const fail = (): Promise<never> => Promise.reject(new Error('store is down'));
const hang = (): Promise<never> => new Promise(() => undefined);

/** Deletes the replica of a single node, and opens the next one. `open` precedes the creation of each database but the first. */
async function replace({ open, deleted }: { readonly open?: Call; readonly deleted?: Call }) {
  const cluster = new SimulatedCluster('a');
  const counts = { created: 0, released: 0 };
  const create = (dir: string): StoredKvDatabase => {
    counts.created++;
    return Object.assign(new StoredKvDatabase(cluster.world.diskOf('a'), dir), {
      released: async () => {
        counts.released++;
      },
      deleted: async () => deleted?.(),
    });
  };
  cluster.createOptions = () => ({
    shards: {
      count: 1,
      open: ({ dir }) => (counts.created > 0 && open ? open().then(() => create(dir)) : create(dir)),
    },
  });
  const starts = vi.spyOn(ShardHost.prototype, 'start');
  await cluster.start('a', { voters: ['a'] });
  const host = starts.mock.contexts[0] as ShardHost;
  starts.mockRestore();
  expect(await cluster.query('a', 'ADD x 1')).toBe(1);
  const replaced = host.exclusively(3, (replica) => replica.delete().then(() => replica.open()));
  replaced.catch(() => undefined);
  await cluster.world.pass(1000);
  return { cluster, counts, host, replaced, log: () => cluster.warnings.join('\n') };
}

export const shardRows: readonly Row[] = [
  {
    call: 'a later shards.open()',
    throws: outcome('the replica stays absent, and the node continues', async () => {
      const { cluster, host, replaced } = await replace({ open: fail });
      await expect(replaced).rejects.toThrow('store is down');
      expect([host.stateOf(3), await cluster.query('a', 'ADD x 1')]).toEqual(['absent', 2]);
    }),
    hangs: outcome('the other groups continue, and stop() times out', async () => {
      const { cluster, log } = await replace({ open: hang });
      expect(await cluster.query('a', 'ADD x 1')).toBe(2);
      await cluster.world.settle(cluster.at('a').stop());
      expect(log()).toContain('stop timed out');
    }),
    returnsLate: outcome('a database that arrives after stop() is released', async () => {
      let finish = (): void => undefined;
      const { cluster, counts } = await replace({ open: () => new Promise((resolve) => (finish = resolve)) });
      await cluster.world.settle(cluster.at('a').stop());
      finish();
      await cluster.world.pass(1000);
      expect(counts).toEqual({ created: 2, released: 2 });
    }),
    returnsTooMuch: { impossible: 'it returns one database' },
  },
  {
    call: 'deleted()',
    throws: outcome('it is logged, and the next replica opens', async () => {
      const { host, log } = await replace({ deleted: fail });
      expect(log()).toContain('database.deleted()');
      expect(host.stateOf(3)).toBe('open');
    }),
    hangs: outcome('the next replica opens', async () => {
      expect((await replace({ deleted: hang })).host.stateOf(3)).toBe('open');
    }),
    returnsLate: { impossible: 'nothing waits for it' },
    returnsTooMuch: resultIgnored,
  },
];
