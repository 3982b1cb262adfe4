import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = ['a', 'b', 'c'];
const paired = ['onCorruption', 'restore', 'released'];

/** Records the calls that open and close each database. @param failing the calls that throw, such as `a restore`. */
function recordingCluster(...failing: string[]) {
  const cluster = new SimulatedCluster(...names);
  const calls: Record<string, string[]> = {};
  cluster.createDatabase = (name) => {
    const record = (call: string): void => {
      (calls[name] ??= []).push(call);
      if (failing.includes(`${name} ${call}`)) throw new Error(`${call} failed`);
    };
    const database = new KvDatabase();
    const inner = database.stateMachine;
    const stateMachine: typeof inner = {
      ...inner,
      onCorruption: () => record('onCorruption'),
      restore: (done) => {
        record('restore');
        inner.restore(done);
      },
    };
    return Object.assign(database, { stateMachine, released: () => Promise.resolve(record('released')) });
  };
  cluster.createShard = (name) => cluster.createDatabase(`${name} shard`);
  return { cluster, calls };
}

it.each([{ voters: { expect: 3 } }, { voters: names }, {}])(
  'bootstrap with %j opens and releases each database once',
  async (config) => {
    const { cluster, calls } = recordingCluster();
    await cluster.startAll(names, config);
    await cluster.untilReady(...names);
    expect(await cluster.query('b', 'SET k v')).toBe('ok');
    for (const name of names) await cluster.world.settle(cluster.at(name).stop());
    expect(Object.values(calls)).toEqual(Array.from({ length: 6 }, () => paired));
  },
);

it('a failed start releases every database, also if one release throws', async () => {
  const { cluster, calls } = recordingCluster('a shard restore', 'a released');
  await expect(cluster.start('a', {})).rejects.toThrow('restore failed');
  await cluster.world.settle(cluster.at('a').stop());
  expect(calls).toEqual({ a: paired, 'a shard': paired });
});
