import { MemoryStore, RecordsView } from '@cluster/leases';
import { FakeLease } from '@cluster/leases/testing';
import { slotRecord } from '@cluster/sessions/support';
import { CountingClock } from '@cluster/sim/testing';
import { expect, test } from 'vitest';
import { NodeReplacement, type NodeReplacementOptions } from '../../../src/data/sessions/node-replacement.ts';

test('stop() ends a drain and cancels its poll', async () => {
  const clock = new CountingClock();
  const controlStore = new MemoryStore().controlStore();
  const lease = new FakeLease('a', controlStore, clock);
  const slot = { owner: lease.take({ sessions: true }), copy: null, next: null, epoch: 1, since: 1 };
  new FakeLease('b', controlStore, clock).take({ sessions: true });
  controlStore.commit({ if: [], put: [slotRecord.put(7, slot)], remove: [] }, () => undefined);
  const records = new RecordsView({ controlStore, clock, onUnreadable: () => undefined });
  records.start();
  await clock.advance(10);
  const replacement = new NodeReplacement({
    nodeId: 'a',
    clock,
    records,
    lease,
    engine: { isServing: true, stopServing: (): void => undefined } as NodeReplacementOptions['engine'],
    isAlive: () => true,
    withoutRecordsMs: 1000,
  });
  const ends: unknown[] = [];
  replacement.drain(10_000, (left) => ends.push(left));
  await clock.advance(120);
  expect([ends, clock.waiting.size]).toEqual([[], 1]);
  replacement.stop();
  expect([ends, clock.waiting.size]).toEqual([[null], 0]);
});
