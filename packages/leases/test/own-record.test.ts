import type { Outcome } from '@cluster/core';
import { CountingClock, ManualClock, settle } from '@cluster/sim/testing';
import { describe, expect, test } from 'vitest';
import * as z from 'zod';
import { CommitRetries } from '../src/store/commit-retries.ts';
import type { Commit } from '../src/store/control-store.ts';
import { nodeLeaseRecord, RecordKind } from '../src/store/keys.ts';
import { MemoryStore } from '../src/store/memory-store.ts';
import { type OwnedCommit, type OwnedCommitOptions, OwnRecord } from '../src/store/own-record.ts';
import { RecordsView } from '../src/store/records-view.ts';
import { FakeLease } from './fake-lease.ts';

const write = (key: string, conditions: Commit['if'] = []): Commit => ({
  if: conditions,
  put: [{ key, value: '1' }],
  remove: [],
});

function setUp() {
  const store = new MemoryStore();
  const clock = new ManualClock();
  const lease = new FakeLease('a', store.controlStore(), clock);
  const results: Outcome<OwnedCommit>[] = [];
  const commit = (...args: [Commit, OwnedCommitOptions?]): void =>
    lease.commit(args[0], (outcome) => void results.push(outcome), args[1]);
  const kinds = (): string[] => results.map((one) => (one.ok ? one.value.result : one.error.code));
  return { store, clock, lease, commit, results, kinds };
}

describe('commits of a lease holder', () => {
  test("a commit is accepted while the lease is valid, and rejected if the caller's conditions fail", () => {
    const { lease, commit, kinds } = setUp();
    lease.take();
    commit(write('slot/1', [{ key: 'slot/1', revision: 0 }]));
    commit(write('slot/1', [{ key: 'slot/1', revision: 0 }]));
    expect(kinds()).toEqual(['committed', 'refused']);
  });

  test('a commit writes nothing once the lease has ended, even if its holder has not been notified', () => {
    const { store, lease, commit, kinds } = setUp();
    lease.take();
    lease.end({ noticed: false });
    commit(write('slot/1'));
    expect(kinds()).toEqual(['lost']);
    expect(store.records.get('slot/1')).toBeUndefined();
  });

  test('a commit proceeds if the lease was only rewritten, and one conditional on the older revision is rejected', () => {
    const { store, lease, commit, kinds } = setUp();
    lease.take();
    const before = store.records.get('life/a')?.revision ?? 0;
    commit(write('slot/1'), { rewrite: true });
    commit(write('slot/2'), { rewrite: true });
    commit(write('slot/3'));
    expect(kinds()).toEqual(['committed', 'committed', 'committed']);
    expect(store.records.commit(99, write('slot/4', [{ key: 'life/a', revision: before }]))).toBe('refused');
  });

  test('a commit is retried while the store does not respond, until its timeout', async () => {
    const { store, clock, lease, commit, kinds } = setUp();
    lease.take();
    store.isUp = false;
    commit(write('slot/1'), { timeoutMs: 500 });
    commit(write('slot/2'));
    await clock.advance(1000);
    expect(kinds()).toEqual(['MANAGER_RECORDS_UNAVAILABLE']);
    store.isUp = true;
    await clock.advance(200);
    expect(kinds()).toEqual(['MANAGER_RECORDS_UNAVAILABLE', 'committed']);
  });
});

test('a commit that is retried after the holder has ended its own lease writes nothing', async () => {
  const { store, clock, lease, commit, kinds } = setUp();
  lease.take();
  store.isUp = false;
  commit(write('slot/1'));
  store.isUp = true;
  const end = (value: string): string => JSON.stringify({ ...(JSON.parse(value) as object), ended: true });
  commit({ if: [], put: [], remove: [] }, { rewrite: end });
  await clock.advance(500);
  expect(kinds()).toEqual(['committed', 'lost']);
  expect(store.records.get('slot/1')).toBeUndefined();
});

describe('the view', () => {
  test('the control store view follows every change, across a reset and an outage', async () => {
    const { store, clock, lease } = setUp();
    const unreadable: string[] = [];
    const onUnreadable = ({ message }: Error): void => void unreadable.push(message);
    const view = new RecordsView({ controlStore: store.controlStore(), clock, onUnreadable });
    const changes: string[][] = [];
    view.onChange((keys) => void changes.push([...keys]));
    store.isUp = false;
    view.start();
    expect(view.revision).toBe(0);
    store.isUp = true;
    const first = lease.take();
    await clock.advance(300);
    expect(view.stands(first)).toBe(true);
    lease.end();
    await settle();
    expect(view.stands(first)).toBe(false);
    const second = lease.take();
    await settle();
    expect(view.get(nodeLeaseRecord, 'a')?.value.id).toBe(second);
    store.records.commit(50, { if: [], put: [{ key: 'slot/7', value: '{' }], remove: [] });
    store.records.install(store.records.image());
    store.tellWatchers();
    expect(changes).toEqual([['lease/', 'life/a'], ['life/a'], ['life/a'], ['lease/', 'slot/7']]);
    expect(view.get(new RecordKind('slot/', z.looseObject({})), 7)).toBeUndefined();
    expect(unreadable).toEqual(['Record slot/7 is not valid JSON.']);
    view.stop();
    lease.take();
    await settle();
    expect(view.get(nodeLeaseRecord, 'a')?.value.id).toBe(second);
  });

  test('the control store view ends when its holder stops, and leaves no timer behind', () => {
    const store = new MemoryStore();
    const clock = new CountingClock();
    const entry = { key: 'life/a', value: '1', revision: 1 };
    const retries = new CommitRetries(clock);
    const record = new OwnRecord(store.controlStore(), retries, entry, () => true);
    const results: Outcome<OwnedCommit>[] = [];
    store.isUp = false;
    record.commit(write('slot/1'), (outcome) => void results.push(outcome));
    expect([results.length, clock.waiting.size]).toEqual([0, 1]);
    retries.stop();
    expect(results).toMatchObject([{ ok: false, error: { code: 'MANAGER_STOPPED' } }]);
    record.commit(write('slot/1'), (outcome) => void results.push(outcome));
    expect([results.length, clock.waiting.size]).toEqual([2, 0]);
  });
});
