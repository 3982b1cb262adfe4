import { MemoryStore } from '@cluster/leases';
import { FakeLease } from '@cluster/leases/testing';
import { ManualClock } from '@cluster/sim/testing';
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
