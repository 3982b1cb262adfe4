/** Conformance tests for every control store. Both run them: the cluster's own Raft group in virtual time, and a real etcd. */
import type { Done } from '@cluster/core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Commit, CommitResult, ControlStore, News, Snapshot } from '../src/store/control-store.ts';

export interface StoreHarness {
  /** The store as two nodes see it. */
  readonly stores: readonly [ControlStore, ControlStore];
  /** Lets time pass until the call has completed. */
  settle<T>(start: (done: Done<T>) => void): Promise<T>;
  /** Lets time pass until it holds. */
  until(holds: () => boolean): Promise<void>;
  /** The server that the second node is connected to dies silently, and comes back later. */
  killServer(): Promise<void>;
  /** The store compacts its oldest changes. */
  forget(): Promise<void>;
  stop(): Promise<void>;
}

const put = (entries: Readonly<Record<string, string>>, conditions: Commit['if'] = []): Commit => ({
  if: conditions,
  put: Object.entries(entries).map(([key, value]) => ({ key, value })),
  remove: [],
});

export function storeConformance(start: () => Promise<StoreHarness>): void {
  let harness: StoreHarness;
  beforeAll(async () => {
    harness = await start();
  }, 60_000);
  afterAll(() => harness.stop());

  const commit = (change: Commit, node = 0): Promise<CommitResult> =>
    harness.settle((done) => harness.stores[node]?.commit(change, done));
  const read = (spans: readonly string[], node = 0): Promise<Snapshot> =>
    harness.settle((done) => harness.stores[node]?.read(spans, done));
  const valuesOf = ({ entries }: Snapshot): Record<string, string> =>
    Object.fromEntries(entries.map(({ key, value }) => [key, value]));

  describe('commits', () => {
    test('a commit is atomic', async () => {
      const first = await commit(put({ 'slot/1': 'a', 'slot/2': 'b' }, [{ key: 'slot/1', revision: 0 }]));
      expect(first.committed).toBe(true);
      const second = await commit(
        put({ 'slot/2': 'c', 'slot/3': 'c' }, [
          { key: 'slot/2', revision: first.revision },
          { key: 'slot/1', revision: 0 },
        ]),
      );
      expect(second.committed).toBe(false);
      expect(valuesOf(await read(['slot/'], 1))).toEqual({ 'slot/1': 'a', 'slot/2': 'b' });
    });

    test('a commit is rejected permanently once a record in its conditions has changed', async () => {
      const { entries } = await read(['slot/1']);
      const rests = entries.map(({ key, revision }) => ({ key, revision }));
      expect(await commit(put({ 'slot/1': 'b' }, rests), 1)).toMatchObject({ committed: true });
      expect(await commit(put({ 'slot/1': 'late' }, rests))).toMatchObject({ committed: false });
      // Not even when the value is as it was.
      await commit(put({ 'slot/1': 'a' }));
      expect(await commit(put({ 'slot/1': 'late' }, rests))).toMatchObject({ committed: false });
    });

    test('a commit deletes keys, and accepts any string', async () => {
      const text = 'ü€😀 "quoted" \\ \n\u0000';
      await commit({ if: [], put: [{ key: 'slot/3', value: text }], remove: ['slot/1', 'slot/nobody'] });
      expect(valuesOf(await read(['slot/'], 1))).toEqual({ 'slot/2': 'b', 'slot/3': text });
    });

    test('a commit beyond a limit is rejected and changes nothing', async () => {
      const many = Object.fromEntries(Array.from({ length: 101 }, (_, i) => [`slot/${i}`, 'x']));
      await expect(commit(put(many), 1)).rejects.toMatchObject({ code: 'MANAGER_RECORDS_LIMIT' });
      await expect(commit(put({ 'slot/9': 'x'.repeat(65 * 1024) }))).rejects.toMatchObject({
        code: 'MANAGER_RECORDS_LIMIT',
      });
      await commit(put({ 'slot/9': 'x'.repeat(64 * 1024 - 16) }));
      expect(valuesOf(await read(['slot/9']))['slot/9']).toHaveLength(64 * 1024 - 16);
    });
  });

  describe('reads', () => {
    test('a read sees earlier commits, at every node, with revisions that conditions accept', async () => {
      const { revision } = await commit(put({ steward: 'x', 'life/a': 'y' }));
      const seen = await read(['steward', 'life/'], 1);
      expect(seen.entries).toEqual([
        { key: 'life/a', value: 'y', revision },
        { key: 'steward', value: 'x', revision },
      ]);
      expect(seen.revision).toBeGreaterThanOrEqual(revision);
    });

    test('a read shows one revision, despite concurrent writes', async () => {
      await commit(put({ 'slot/1': '0', 'slot/2': '0' }));
      const writes = Array.from({ length: 10 }, (_, i) => put({ 'slot/1': `${i}`, 'slot/2': `${i}` }));
      const [reads] = await Promise.all([
        Promise.all(writes.map((_, i) => read(['slot/2', 'slot/1'], i % 2))),
        ...writes.map((change) => commit(change)),
      ]);
      expect(reads.map(valuesOf).filter((seen) => seen['slot/1'] !== seen['slot/2'])).toEqual([]);
    });
  });

  describe('watches', () => {
    test('a watch delivers every change once and in order, even if its server dies', async () => {
      const { revision } = await read(['slot/']);
      const told: string[] = [];
      const revisions: number[] = [];
      const watch = harness.stores[1].watch(revision, (news: News) => {
        if (news.type === 'reset') return void told.push('reset');
        revisions.push(...news.changes.map((change) => change.revision), news.revision);
        told.push(...news.changes.map(({ key, value }) => `${key} ${value}`));
      });
      const wanted: string[] = [];
      for (let i = 0; i < 30; i++) {
        if (i === 10) await harness.killServer();
        // A repetition would be another change: each must be told what it was told.
        await surely((done) => harness.stores[0].commit(put({ 'slot/5': `${i}`, 'tx/5': `${i}` }), done));
        wanted.push(`slot/5 ${i}`);
      }
      await commit({ if: [], put: [], remove: ['slot/5'] });
      wanted.push('slot/5 null');
      await harness.until(() => told.includes('slot/5 null'));
      watch.cancel();
      expect([...new Set(told)]).toEqual(wanted);
      expect(told).toHaveLength(new Set(told).size);
      expect(revisions).toEqual(revisions.toSorted((a, b) => a - b));
      await commit(put({ 'slot/5': 'after' }));
      expect(told.at(-1)).toBe('slot/5 null');
    }, 60_000);

    test('a watch ends with a reset if the requested changes are compacted', async () => {
      const { revision } = await read(['slot/']);
      await harness.forget();
      const told: string[] = [];
      harness.stores[1].watch(revision, ({ type }) => void told.push(type));
      await harness.until(() => told.length > 0);
      await commit(put({ 'slot/5': 'later' }));
      expect(told).toEqual(['reset']);
    }, 60_000);
  });

  /** Retries a call that got no response. */
  async function surely<T>(start: (done: Done<T>) => void): Promise<T> {
    for (;;) {
      try {
        return await harness.settle(start);
      } catch (error) {
        if (!(error instanceof Error && 'retry' in error && error.retry !== 'useless')) throw error;
      }
    }
  }
}
