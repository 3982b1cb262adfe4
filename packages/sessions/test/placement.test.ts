import { Prng } from '@cluster/core';
import type { RecordsView } from '@cluster/leases';
import { nodeLeaseRecord, recordLimits, restartRecord } from '@cluster/leases/support';
import { ManualClock } from '@cluster/sim/testing';
import { describe, expect, test } from 'vitest';
import { pausesAfterCrashes } from '../src/slots/crashes.ts';
import { sessionReconcilers } from '../src/slots/reconcilers.ts';
import {
  balanceSlots,
  fitInCommit,
  type Placement,
  type PlacementInput,
  placeSlots,
} from '../src/slots/placement.ts';
import { firstEpochAt, type SlotRecord, slotRecord } from '../src/slots/slot-record.ts';
import { SmallCluster } from './small-cluster.ts';

const leases = (count: number): string[] => Array.from({ length: count }, (_, i) => `n${i + 1}.life0001`);
const [a, b, c] = leases(3) as [string, string, string];

/** Slots, and the leases that serve them, as the lease controller and the owners change them. */
class Slots {
  readonly records: (SlotRecord | undefined)[];
  able: readonly string[];
  dead = new Set<string>();

  constructor(count: number, able: readonly string[]) {
    this.records = Array.from({ length: count });
    this.able = able;
  }

  input(targets = this.able): PlacementInput {
    const slots = this.records.map((value, slot) =>
      value === undefined ? undefined : { value, revision: slot + 1 },
    );
    return { slots, able: this.able, targets, stands: (lease) => !this.dead.has(lease), firstEpoch: 1 };
  }

  /** Writes the planned records, and has every owner apply the desired assignment. */
  apply(placements: readonly Placement[]): void {
    for (const { slot, record } of placements) this.records[slot] = record;
    this.records.forEach((record, slot) => {
      if (!record?.next || this.dead.has(record.owner)) return;
      const { owner, copy } = record.next;
      const epoch = record.epoch + (owner === record.owner ? 0 : 1);
      this.records[slot] = { ...record, owner, copy, next: null, epoch };
    });
  }

  settle(): void {
    this.apply(placeSlots(this.input()));
  }

  count(role: 'owner' | 'copy'): number[] {
    return this.able.map((lease) => this.records.filter((record) => record?.[role] === lease).length);
  }

  kill(lease: string): void {
    this.dead.add(lease);
    this.able = this.able.filter((one) => one !== lease);
  }
}

describe('placement', () => {
  test('initial slots are spread evenly, each with its backup replica on another node', () => {
    const slots = new Slots(1024, leases(5));
    slots.settle();
    expect(Math.max(...slots.count('owner')) - Math.min(...slots.count('owner'))).toBeLessThanOrEqual(1);
    expect(Math.max(...slots.count('copy')) - Math.min(...slots.count('copy'))).toBeLessThanOrEqual(3);
    expect(slots.records.every((record) => record?.owner !== record?.copy)).toBe(true);
    expect(placeSlots(slots.input())).toEqual([]);
  });

  test('the backup replica replaces an expired owner, and lost slots start empty', () => {
    const slots = new Slots(2, [a, b, c]);
    slots.records[0] = { owner: a, copy: b, next: null, epoch: 7, since: 3 };
    slots.records[1] = { owner: a, copy: null, next: null, epoch: 7, since: 3 };
    slots.kill(a);
    const [first, second] = placeSlots(slots.input());
    expect(first).toMatchObject({
      orphanOf: a,
      isLost: false,
      record: { owner: b, copy: null, next: { owner: b, copy: c }, epoch: 8, since: 3 },
    });
    expect(second).toMatchObject({ orphanOf: a, isLost: true, record: { epoch: 8, since: 8, next: null } });
  });

  test('slots without an owner come before those without a backup replica', () => {
    const slots = new Slots(300, [a, b, c]);
    slots.settle();
    slots.kill(a);
    const isOrphan = placeSlots(slots.input()).map(({ orphanOf }) => orphanOf === a);
    expect(isOrphan.filter(Boolean)).toHaveLength(100);
    expect(isOrphan.lastIndexOf(true)).toBeLessThan(isOrphan.indexOf(false));
  });

  test('a live owner keeps its slots: it gets a move request, once', () => {
    const slots = new Slots(1, [b, c]);
    slots.records[0] = { owner: a, copy: b, next: null, epoch: 1, since: 1 };
    const [move] = placeSlots(slots.input());
    expect(move).toMatchObject({
      orphanOf: null,
      record: { owner: a, copy: b, epoch: 1, next: { owner: b, copy: c } },
    });
    slots.records[0] = move?.record;
    expect(placeSlots(slots.input())).toEqual([]);
    // The lease in the desired assignment has ended.
    slots.kill(c);
    expect(placeSlots(slots.input())[0]?.record.next).toEqual({ owner: b, copy: null });
  });

  test('a single node has no backup replica, and nothing changes without an eligible node', () => {
    const slots = new Slots(4, [a]);
    slots.settle();
    expect(slots.records.every((record) => record?.copy === null)).toBe(true);
    expect(placeSlots(slots.input())).toEqual([]);
    slots.able = [];
    expect(placeSlots(slots.input())).toEqual([]);
  });

  test('slots are rebalanced a few at a time, until they are even', () => {
    const slots = new Slots(300, [a, b]);
    slots.settle();
    slots.able = [a, b, c];
    let moves = 0;
    for (let plan = balanceSlots(slots.input(), 2); plan.length > 0; plan = balanceSlots(slots.input(), 2)) {
      expect(plan.length).toBeLessThanOrEqual(2);
      slots.apply(plan);
      expect(++moves).toBeLessThan(400);
    }
    for (const role of ['owner', 'copy'] as const)
      expect(Math.max(...slots.count(role)) - Math.min(...slots.count(role))).toBeLessThanOrEqual(7);
    // While one move is pending, no other starts.
    slots.records[0] = { ...(slots.records[0] as SlotRecord), next: { owner: a, copy: b } };
    expect(balanceSlots(slots.input(), 2)).toEqual([]);
  });

  test.each([1, 2, 3, 4, 5])(
    'whichever nodes die and join, every slot gets an owner and a backup replica again (%i)',
    (seed) => {
      const prng = Prng.fromSeed(seed);
      const slots = new Slots(64, leases(4));
      slots.settle();
      for (let step = 0; step < 60; step++) {
        if (prng.chance(0.5) && slots.able.length > 1) slots.kill(prng.pick(slots.able) as string);
        else slots.able = [...slots.able, `m${step}.life0001`];
        slots.settle();
        slots.settle();
        expect(placeSlots(slots.input())).toEqual([]);
        const isAble = (lease: string | null | undefined): boolean => slots.able.includes(lease ?? '');
        expect(slots.records.every((record) => isAble(record?.owner))).toBe(true);
        expect(slots.records.every((record) => isAble(record?.copy) === slots.able.length > 1)).toBe(true);
      }
    },
  );
});

test.each([
  ['slots of one ended lease, which is one failover', () => a, 98],
  ['each slot of another ended lease', (slot: number) => `n${slot}.life0001`, 49],
  ['no slot of an ended lease', () => null, 99],
])('one commit takes as many placements as a store allows: %s', (_, orphanOf, expected) => {
  const slots = new Slots(200, [a, b]);
  const placements = placeSlots(slots.input()).map((one) => ({ ...one, orphanOf: orphanOf(one.slot) }));
  expect(fitInCommit(placements)).toEqual(placements.slice(0, expected));
  expect(fitInCommit(placements.slice(0, 20))).toHaveLength(20);
});

test('one pass of the lease controller reassigns all slots of an expired lease, however many commits that takes', () => {
  const [ended, copy] = leases(2) as [string, string];
  const slots = new Map(
    Array.from({ length: 300 }, (_, slot) => {
      const value = { owner: ended, copy, next: null, epoch: 1, since: 1 };
      return [String(slot), { value, revision: 1 }] as const;
    }),
  );
  const standing = { id: copy, ended: false, sessions: true };
  const records = {
    revision: 1,
    get: (kind: unknown, name: string | number = '') =>
      kind === slotRecord ? slots.get(String(name)) : undefined,
    all: (kind: unknown) =>
      kind === slotRecord
        ? slots
        : new Map(kind === nodeLeaseRecord ? [['n2', { value: standing, revision: 1 }]] : []),
    stands: (lease: string) => lease === copy,
  };
  const written: string[][] = [];
  const [reconciler] = sessionReconcilers({
    clock: new ManualClock(),
    settleMs: 0,
    gatherMs: 0,
    slotCount: 300,
  });
  let scans = 0;
  reconciler?.reconcile(
    {
      records: records as unknown as RecordsView,
      commit: ({ put }, done) => {
        written.push(put.map(({ value }) => (JSON.parse(value) as SlotRecord).owner));
        done({ ok: true, value: { result: 'committed', revision: 2 } });
      },
    },
    () => scans++,
  );
  expect(scans).toBe(1);
  expect(written.map(({ length }) => length <= recordLimits.writesMax)).toEqual([true, true, true, true]);
  expect(written.flat()).toEqual(Array.from({ length: 300 }, () => copy));
});

test('a rolling restart moves slots to nodes that have already restarted, so hardly any slot moves twice', async () => {
  const names = ['a', 'b', 'c', 'd', 'e'];
  const cluster = new SmallCluster(names);
  await cluster.controller(20_000);
  expect(names.map((name) => cluster.owned(name))).toEqual([205, 205, 205, 205, 204]);
  const by = cluster.leaseOf('e');
  const done: string[] = [];
  for (const node of names.slice(0, 4)) {
    const value = { order: names, done: [...done], node, life: cluster.leaseOf(node), step: 'draining' };
    const put = [restartRecord.put('', { ...value, delayMs: 0, by, halted: null })];
    cluster.store.controlStore().commit({ if: [], put, remove: [] }, () => undefined);
    await cluster.controller(1000);
    expect(cluster.owned(node)).toBe(0);
    const { lease } = cluster.node(node);
    lease.end();
    lease.take({ sessions: true });
    done.push(node);
  }
  expect(names.map((name) => cluster.owned(name))).toEqual([256, 256, 256, 0, 256]);
  // Node e has seen every move. At first each node owned a fifth, and then a quarter.
  expect(cluster.node('e').moves).toHaveLength(205 + 3 * 256);
});

test('a node that crashes again gets no slots for a while', async () => {
  const cluster = new SmallCluster(['a', 'b', 'c']);
  await cluster.controller();
  const ownsAfter = async (ms: number): Promise<boolean> => {
    await cluster.clock.advance(ms);
    await cluster.controller();
    return cluster.owned('c') > 0;
  };
  for (let crash = 0; crash < 2; crash++) {
    cluster.restart('c');
    await cluster.controller();
  }
  expect([await ownsAfter(30_000), await ownsAfter(10_000)]).toEqual([false, true]);
});

test('the time without slots is longer after each crash, and forgotten after an hour', () => {
  const at = (minutes: number): number => 1_700_000_000_000 + minutes * 60_000;
  const crash = (minutes: number, planned = false) => ({ value: { at: at(minutes), planned }, revision: 1 });
  const failovers = new Map([
    ['once.life0001', crash(60)],
    ['twice.life0001', crash(59)],
    ['twice.life0002', crash(60)],
    ['thrice.life0001', crash(30)],
    ['thrice.life0002', crash(60)],
    ['thrice.life0003', crash(59)],
    ['long-ago.life0001', crash(0)],
    ['long-ago.life0002', crash(60)],
    ['leaving.life0001', crash(60, true)],
    ['ahead.life0001', crash(70)],
  ]);
  const records = { all: () => failovers } as unknown as RecordsView;
  expect(Object.fromEntries(pausesAfterCrashes(records, 10_000, at(60) + 1))).toEqual({
    once: 9999,
    twice: 39_999,
    thrice: 159_999,
    'long-ago': 9999,
    ahead: 10_000,
  });
});

test('a node that has crashed gets backup replicas if no other node can hold them', async () => {
  const cluster = new SmallCluster(['a', 'b']);
  await cluster.controller(20_000);
  for (let crash = 0; crash < 4; crash++) {
    cluster.restart('b');
    await cluster.controller();
  }
  expect(cluster.slot(0)).toMatchObject({ owner: cluster.leaseOf('a'), copy: cluster.leaseOf('b') });
});

test('a slot that was rolled back starts above the epochs of the lost history, and below those of the next control store', () => {
  const [era, day] = [1_700_000_000, 86_400];
  const at = (seconds: number) => firstEpochAt(era, (era + seconds) * 1000);
  const copied = { owner: 'old.00000001', copy: null, next: null, epoch: at(0), since: at(0) };
  const able = ['new.00000001'];
  const [placed] = placeSlots({
    slots: [{ value: copied, revision: 1 }],
    able,
    targets: able,
    stands: (lease) => able.includes(lease),
    firstEpoch: at(65),
  });
  // In the lost history, the slot lost its state after a minute, and then moved a hundred times.
  expect(placed?.record.since).toBeGreaterThan(at(60) + 100);
  expect(at(day), 'with a clock that is a day ahead').toBeLessThan(firstEpochAt(era + 120, 0));
});
