/** Idempotency keys of a storage engine. `pnpm sim engine` has them under faults. */
import { Prng } from '@cluster/core';
import { toPromise } from '@cluster/core/support';
import { restoreBackup } from '@cluster/raft/node';
import type { Database } from '@cluster/transactions';
import { describe, expect, it, onTestFinished } from 'vitest';
import {
  backupAt,
  type ClusterClient,
  type ClusterNetworkManager,
  databaseAt,
  type EngineDatabaseOptions,
} from '../../src/node.ts';
import { EngineCodec } from '../../src/node/engine-codec.ts';
import { startCluster, TestCluster } from '../test-cluster.ts';
import { counterDatabase, Store } from './memory-engine.ts';

const wait = { timeoutMs: 30_000 };
const dayMs = 86_400_000;
const codec = new EngineCodec();

describe('in a cluster', () => {
  const write = async (
    at: ClusterNetworkManager | ClusterClient,
    statement: string,
    idempotencyKey: string,
  ) => (await at.query(statement, { ...wait, params: ['n'], idempotencyKey })).rows[0]?.[0];
  const withStores = (options?: Partial<EngineDatabaseOptions>) => {
    const stores = new Map<string, Store>();
    return (dir: string) => ({
      database: counterDatabase(dir, stores.getOrInsert(dir, new Store()), options),
    });
  };

  it('all nodes and clients share the keys, and a restarted node has them while another is down', async () => {
    const cluster = await startCluster(['a', 'b', 'c'], withStores());
    await cluster.join('gateway');
    const client = await cluster.connect('web');
    await expect(write(client, 'TAKE', 'take')).rejects.toMatchObject({ code: 'EMPTY' });
    const callers = [...cluster.nodes, client];
    expect(await Promise.all(callers.map((caller) => write(caller, 'ADD', "\0'é")))).toEqual([1, 1, 1, 1, 1]);
    await expect(write(client, 'TAKE', "\0'é")).rejects.toMatchObject({
      code: 'MANAGER_IDEMPOTENCY_KEY_REUSED',
      stateChanged: false,
    });
    await expect(write(cluster.node('a'), 'ADD', '\uD800')).rejects.toThrow(/surrogate/);
    expect([await write(client, 'TAKE', 'take'), await write(client, 'TAKE', 'take')]).toEqual([0, 0]);
    await cluster.node('b').barrier(wait);
    await cluster.node('c').stop();
    const restarted = await cluster.restart('b');
    expect([await write(restarted, 'ADD', "\0'é"), await write(restarted, 'GET', 'take')]).toEqual([1, 0]);
  });

  it('a backup and a continuous backup restore them', async () => {
    const cluster = await startCluster([], withStores());
    const [file, archive] = [cluster.path('backup'), cluster.path('archive')];
    const node = await cluster.startNode('a', { backups: { to: archive, everyMs: 100 } });
    expect(await write(node, 'ADD', 'first')).toBe(1);
    await node.backup(file);
    expect(await write(node, 'ADD', 'second')).toBe(2);
    const hasSecond = async () => {
      const open = ({ dir }: { dir: string }) => counterDatabase(dir, new Store());
      await using past = await databaseAt(archive, 'latest', { open });
      return (await past.query('GET', { params: ['n'] })).rows[0]?.[0] === 2;
    };
    await expect.poll(hasSecond, { timeout: wait.timeoutMs, interval: 100 }).toBe(true);
    await node.stop();
    for (const [nodeId, backup, count] of [
      ['b', file, 1],
      ['c', backupAt(archive, 'latest'), 2],
    ] as const) {
      await restoreBackup(backup, { dataDir: cluster.path(nodeId), nodeId, voters: [nodeId] });
      const restored = await cluster.startNode(nodeId, { voters: [nodeId], coordination: false });
      expect([await write(restored, 'ADD', 'first'), await write(restored, 'GET', 'any')]).toEqual([
        1,
        count,
      ]);
      expect([await write(restored, 'ADD', 'second'), await write(restored, 'GET', 'any')]).toEqual([2, 2]);
    }
  });

  it('a full table refuses a new key until the limit is raised', async () => {
    const [cluster, store] = [await startCluster(), new Store()];
    const start = (keysMax: number) =>
      cluster.startNode('a', (dir) => ({
        database: counterDatabase(dir, store, { idempotency: { keysMax } }),
      }));
    const node = await start(1);
    const client = await cluster.connect('web');
    await write(client, 'ADD', 'first');
    await expect(write(client, 'ADD', 'second')).rejects.toMatchObject({
      code: 'MANAGER_IDEMPOTENCY_KEYS_FULL',
      stateChanged: false,
    });
    await node.stop();
    const again = await start(2);
    expect([await write(again, 'ADD', 'first'), await write(again, 'ADD', 'second')]).toEqual([1, 2]);
  });

  it('names an invalid limit', () => {
    expect(() => counterDatabase('data', new Store(), { idempotency: { keysMax: 0 } })).toThrow(/keysMax/);
  });
});

describe('a replica', () => {
  const limits = { atMs: 0, retentionMs: dayMs, keysMax: 1000, resultBytesMax: 1000 };
  const keyed = (key: string, more: Partial<typeof limits> = {}, statement = 'ADD', bytes = 0) =>
    codec.encodeKeyedCommand(statement, ['n', bytes], { ...limits, ...more, key });
  const outcomeOf = (result: Uint8Array): unknown => {
    try {
      return codec.decodeResult(result).rows[0]?.[0];
    } catch (error) {
      return (error as { code: string }).code.replace('MANAGER_IDEMPOTENCY_', '');
    }
  };

  async function open(store = new Store()) {
    const directory = new TestCluster();
    const database: Database = counterDatabase(directory.path(), store);
    onTestFinished(() => database.released?.().then(() => directory.stop()));
    const { stateMachine } = database;
    let { appliedIndex } = await toPromise<{ appliedIndex: number }>((done) => stateMachine.restore(done));
    const apply = async (...commands: Uint8Array[]) => {
      const entries = commands.map((command) => ({ index: ++appliedIndex, term: 1, command, session: null }));
      const batch = { entries, sessions: [], lastIndex: appliedIndex };
      return (await toPromise<readonly Uint8Array[]>((done) => stateMachine.apply(batch, done))).map(
        outcomeOf,
      );
    };
    const keys = () => new Map([...store.metadata].filter(([key]) => key.startsWith('k')));
    const copy = async () => {
      const other = await open();
      const source = await toPromise<never>((done) => stateMachine.snapshots?.take(done as never));
      const meta = { index: appliedIndex, sessions: [] } as never;
      await toPromise<void>((done) => other.stateMachine.snapshots?.install(meta, source, done));
      return other.store;
    };
    return { apply, copy, keys, stateMachine, store };
  }

  it('retains a key for 24 hours from its first write, whatever the retries', async () => {
    const { apply } = await open();
    const retries = [0, -5, dayMs, dayMs + 1, 2 * dayMs].map((atMs) => keyed('k', { atMs }));
    expect(await apply(...retries)).toEqual([1, 1, 1, 2, 2]);
  });

  it('a rejected write leaves its key to the next one of the batch, and one with an invalid result does not', async () => {
    const { apply, store } = await open();
    const [take, badly] = [keyed('t', {}, 'TAKE'), keyed('b', {}, 'ADD_BADLY')];
    expect(await apply(take, keyed('a'), take, take)).toEqual(['EMPTY', 1, 0, 0]);
    await apply(badly, badly);
    expect(store.counters.get('n')).toBe(1);
  });

  it('a full table keeps every key, and accepts new ones as old ones expire', async () => {
    const { apply, keys } = await open();
    const at = (atMs: number, ...names: string[]) => names.map((key) => keyed(key, { keysMax: 2, atMs }));
    expect(await apply(...at(0, 'a', 'b', 'c', 'a'))).toEqual([1, 2, 'KEYS_FULL', 1]);
    expect(await apply(...at(dayMs + 1, 'c'))).toEqual([3]);
    expect(keys().size).toBe(1);
  });

  it('a key from a clock that is far ahead does not keep later ones from expiring', async () => {
    const { apply } = await open();
    const writes = [400, 0, 2].map((days) => keyed(`k${days}`, { keysMax: 2, atMs: days * dayMs }));
    expect(await apply(...writes)).toEqual([1, 2, 3]);
  });

  it('evicts the oldest large results, and never repeats their writes', async () => {
    const { apply } = await open();
    const writes = [0, 400, 400, 400, 2000].map((bytes, atMs) => keyed(`k${atMs}`, { atMs }, 'ADD', bytes));
    expect(await apply(...writes)).toEqual([1, 2, 3, 4, 5]);
    expect(await apply(...writes, keyed('new'))).toEqual([1, 'RESULT_EVICTED', 3, 4, 'RESULT_EVICTED', 6]);
    const evicted = codec.encodeRefusal('MANAGER_IDEMPOTENCY_RESULT_EVICTED', '');
    expect(() => codec.decodeResult(evicted)).toThrow(expect.objectContaining({ stateChanged: true }));
  });

  it('a snapshot of many keys leaves the data of the engine alone', async () => {
    const { apply, copy, store } = await open();
    const writes = Array.from({ length: 8000 }, (_, at) => keyed(`k${at}`, { keysMax: 10_000 }));
    const results = await apply(...writes);
    const other = await open(await copy());
    expect(await other.apply(...writes)).toEqual(results);
    expect(other.store.counters).toEqual(store.counters);
  });

  it.each([1, 2, 3])(
    'gives the same results for any batches, retried transactions, restarts and snapshots (seed %i)',
    async (seed) => {
      const prng = Prng.fromSeed(seed, 'keys');
      const commands = Array.from({ length: 1500 }, (_, at) => {
        const key = prng.between(0, 80);
        const more = {
          atMs: at + prng.between(0, 30),
          retentionMs: prng.between(20, 200),
          keysMax: 20 + 10 * seed,
        };
        const statement = key % 2 === 0 || prng.chance(0.05) ? 'TAKE' : 'ADD';
        return prng.chance(0.1)
          ? codec.encodeCommand('TAKE', ['n'])
          : keyed(`k${key}`, more, statement, key % 3 ? 200 : 0);
      });
      const single = await open();
      const expected: unknown[] = [];
      for (const command of commands) expected.push(...(await single.apply(command)));
      const results: unknown[] = [];
      let replica = await open();
      while (results.length < commands.length) {
        replica.store.attempts = prng.between(1, 2);
        results.push(
          ...(await replica.apply(...commands.slice(results.length, results.length + prng.between(1, 60)))),
        );
        if (prng.chance(0.15)) replica = await open(prng.chance(0.5) ? replica.store : await replica.copy());
      }
      expect(results).toEqual(expected);
      expect(replica.keys()).toEqual(single.keys());
      expect(expected).toEqual(
        expect.arrayContaining([
          'EMPTY',
          'KEY_REUSED',
          'RESULT_EVICTED',
          ...(seed === 1 ? ['KEYS_FULL'] : []),
        ]),
      );
    },
  );
});
