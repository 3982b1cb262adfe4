import { MemoryStore } from '@cluster/leases';
import { FakeLease } from '@cluster/leases/testing';
import { CountingClock, failure, ManualClock } from '@cluster/sim/testing';
import { expect, test } from 'vitest';
import { slotRecord } from '../src/slots/slot-record.ts';
import { SlotWriter } from '../src/slots/slot-writer.ts';

test('the first of two changes to a slot in one tick wins', async () => {
  const clock = new ManualClock();
  const controlStore = new MemoryStore().controlStore();
  const lease = new FakeLease('a', controlStore, clock);
  const record = { owner: lease.take(), copy: null, next: null, epoch: 1, since: 1 };
  let revision = 0;
  controlStore.commit({ if: [], put: [slotRecord.put(7, record)], remove: [] }, (outcome) => {
    if (outcome.ok) ({ revision } = outcome.value);
  });
  await clock.advance(10);
  const decided: unknown[] = [];
  const writer = new SlotWriter({
    clock,
    controlStore,
    lease,
    afterTurn: (run) => void clock.setTimer(0, run),
    revisionOf: () => null,
    onDecided: (change, now, isRefused) => decided.push([change.record.epoch, now?.value.epoch, isRefused]),
  });
  for (const epoch of [2, 3]) writer.write({ slot: 7, revision, record: { ...record, epoch }, needs: [] });
  await clock.advance(200);
  // The second change learns the record of the first.
  expect(decided).toEqual([
    [2, 2, false],
    [3, 2, false],
  ]);
});

test.each([
  { retried: 'commit', needs: [] },
  { retried: 'read', needs: ['b.ended'] },
])('stop() cancels the retry of a $retried', ({ needs }) => {
  const clock = new CountingClock();
  const failed = { ok: false, error: failure('MANAGER_RECORDS_UNAVAILABLE', 'safe') } as const;
  const writer = new SlotWriter({
    clock,
    controlStore: { read: (_spans, done) => done(failed) },
    lease: { commit: (_commit, done) => done(failed) },
    afterTurn: (run) => run(),
    revisionOf: () => null,
    onDecided: () => undefined,
  });
  const record = {
    owner: new FakeLease('a', new MemoryStore().controlStore(), clock).take(),
    copy: null,
    next: null,
    epoch: 1,
    since: 1,
  };
  writer.write({ slot: 7, revision: 1, record, needs });
  expect(clock.waiting.size).toBe(1);
  writer.stop();
  expect(clock.waiting.size).toBe(0);
});
