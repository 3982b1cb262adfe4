import { ManualClock } from '@cluster/sim/testing';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { StandaloneLeases } from '../src/standalone.ts';
import type { ControlStore } from '../src/store/control-store.ts';
import { MemoryStore } from '../src/store/memory-store.ts';

let clock: ManualClock;
let store: MemoryStore;
const opened: StandaloneLeases[] = [];
beforeEach(() => {
  clock = new ManualClock();
  store = new MemoryStore();
});
afterEach(() => {
  for (const leases of opened.splice(0)) leases.stop();
});

function open(nodeId: string): StandaloneLeases {
  const leases = new StandaloneLeases({
    nodeId,
    clock,
    wallClock: clock,
    controlStore: store.controlStore(),
  });
  opened.push(leases);
  return leases;
}

/** The outcome of the call, and how long it took. */
async function ended<T>(call: Promise<T>): Promise<{ readonly value: T; readonly tookMs: number }> {
  const beganMs = clock.nowMs();
  const values: T[] = [];
  void call.then((value) => values.push(value));
  while (values.length === 0 && clock.nowMs() - beganMs < 30_000) await clock.advance(50);
  if (values.length === 0) throw new Error('the call has not ended within 30 s');
  return { value: values[0] as T, tookMs: clock.nowMs() - beganMs };
}

it('a process keeps its lock by rewriting its lease, and others wait', async () => {
  const { value: lease } = await ended(open('one').acquire('report'));
  const next = open('two').acquire('report');
  await clock.advance(60_000);
  expect([lease.isHeld(), lease.signal.aborted]).toEqual([true, false]);
  await ended(lease.release());
  expect((await ended(next)).value.fencingToken).toBeGreaterThan(lease.fencingToken);
});

it('a lock passes to the next process between 4 and 6 s after its holder has died', async () => {
  const one = open('one');
  await ended(one.acquire('report'));
  const next = open('two').acquire('report');
  await clock.advance(5000);
  one.stop();
  const { tookMs } = await ended(next);
  expect(tookMs).toBeGreaterThan(3000);
  expect(tookMs).toBeLessThan(6000);
});

it("a process that is restarted immediately gets its lock when its predecessor's lease has ended", async () => {
  const former = open('one');
  const { value: lease } = await ended(former.acquire('report'));
  former.stop();
  expect(lease.isHeld()).toBe(false);
  const { value, tookMs } = await ended(open('one').acquire('report'));
  expect(tookMs).toBeLessThan(6000);
  expect(value.fencingToken).toBeGreaterThan(lease.fencingToken);
});

it('a process that would grant a lock twice stops its locks instead, without throwing', async () => {
  const errors: string[] = [];
  const real = store.controlStore();
  // A store that is not linearizable: it shows the latest claim as the oldest.
  const read: ControlStore['read'] = (spans, done) =>
    real.read(spans, (outcome) => {
      if (!outcome.ok || spans[0] !== 'lease/report/') return done(outcome);
      const entries = outcome.value.entries.map((entry) => ({ ...entry, revision: 1000 - entry.revision }));
      done({ ok: true, value: { ...outcome.value, entries } });
    });
  const logger = {
    log: (level: string, message: string) => {
      if (level === 'error') errors.push(message);
    },
  };
  const leases = new StandaloneLeases({
    nodeId: 'one',
    clock,
    wallClock: clock,
    logger,
    controlStore: { ...real, read },
  });
  const { value: first } = await ended(leases.acquire('report'));
  await expect(leases.acquire('report')).rejects.toMatchObject({ code: 'MANAGER_STOPPED' });
  expect([first.isHeld(), first.signal.aborted]).toEqual([false, true]);
  expect(errors).toEqual([expect.stringContaining('a lock has one holder')]);
});
