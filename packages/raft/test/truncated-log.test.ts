/** A node whose write-ahead log has lost acknowledged entries at its end. */
import { type Disk, type DiskFile, type Done, memoryDisk, type Outcome, Prng } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import { type LogStorage, WriteAheadLog } from '../src/index.ts';
import { proposeAndWait, TestGroup, valueOf } from './support/group.ts';

const names = ['a', 'b', 'c'];
const orders = Array.from({ length: 20 }, (_, at) => `order-${at}-`);
const logOn = (disk: Disk): WriteAheadLog => new WriteAheadLog({ disk, growthBytes: 16 * 1024 });

function now<T>(start: (done: Done<T>) => void): T {
  let outcome: Outcome<T> | undefined;
  start((result) => (outcome = result));
  return valueOf({ outcome });
}

type Damage = (bytes: Buffer) => Buffer;

function damage(disk: Disk, change: Damage): void {
  const file = now<DiskFile>((done) => disk.open('wal/0000000000000001.wal', { create: false }, done));
  const size = now<number>((done) => file.size(done));
  const bytes = change(Buffer.from(now<Uint8Array>((done) => file.read(0, size, done))));
  now((done) => file.write(0, bytes, done));
  now((done) => file.truncate(bytes.length, done));
}

const cutInFrame: Damage = (bytes) => bytes.subarray(0, bytes.indexOf('order-10-'));
const frameOfOrder10 = (bytes: Buffer): number => bytes.lastIndexOf('RFRM', bytes.indexOf('order-10-'));

/** Two nodes have acknowledged the orders, and all three are down. */
function afterOrders(behindGetsThem = false) {
  const disks = new Map(names.map((name) => [name, memoryDisk()]));
  const diskOf = (name: string): Disk => disks.get(name) as Disk;
  const group = new TestGroup(names, { storage: (name) => logOn(diskOf(name)) });
  const leader = group.electLeader().name;
  group.clock.advance(100);
  const [damaged = '', behind = ''] = group.followers.map(({ name }) => name);
  if (!behindGetsThem) group.crash(behind);
  for (const order of orders) valueOf(proposeAndWait(group, leader, order));
  for (const name of names) group.crash(name);
  const restart = (...nodes: string[]): void => {
    for (const name of nodes) group.replace(name, logOn(diskOf(name)));
    group.clock.advance(5000);
  };
  return { group, leader, damaged, behind, diskOf, restart };
}

describe.each<[string, Damage]>([
  ['cut within a frame', cutInFrame],
  ['cut between two frames', (bytes) => bytes.subarray(0, frameOfOrder10(bytes))],
  ['zeroed from within a frame', (bytes) => bytes.fill(0, frameOfOrder10(bytes) + 4)],
])('a node whose log is %s', (_, change) => {
  it('does not help a lagging node to win, also after another restart, and is a full voter again once it has caught up', () => {
    const { group, leader, damaged, behind, diskOf, restart } = afterOrders();
    damage(diskOf(damaged), change);
    restart(damaged, behind);
    expect(group.leader).toBeUndefined();
    restart(damaged);
    expect(group.leader).toBeUndefined();

    restart(leader);
    for (const { ledger } of group.nodes.values()) expect(ledger.lines).toEqual(orders);

    group.crash(leader);
    restart(damaged, behind);
    valueOf(proposeAndWait(group, damaged, 'later'));
    expect(group.leader?.ledger.lines).toEqual([...orders, 'later']);
  });
});

it('a group recovers by itself when every log is cut, and keeps what the longest one has', () => {
  const { group, diskOf, restart } = afterOrders(true);
  names.forEach((name, at) =>
    damage(diskOf(name), (bytes) => bytes.subarray(0, bytes.indexOf(`order-${10 + at}-`))),
  );
  restart(...names);
  for (const { ledger } of group.nodes.values()) expect(ledger.lines).toEqual(orders.slice(0, 12));
});

it('a node with a cut log does not wait for a voter that was wiped', () => {
  const { group, leader, damaged, behind, diskOf, restart } = afterOrders(true);
  damage(diskOf(damaged), cutInFrame);
  group.replace(behind, logOn(memoryDisk()));
  restart(damaged, leader);
  for (const { ledger } of group.nodes.values()) expect(ledger.lines).toEqual(orders);
});

describe('a minority of logs cut at a random byte, and restarts in a random order', () => {
  /** @returns whether every replica ends up with every acknowledged write. */
  function keepsAllWrites(seed: number, wrap = (log: LogStorage): LogStorage => log): boolean {
    const prng = Prng.fromSeed(seed, 'truncation');
    const nodes = seed % 2 === 0 ? names : [...names, 'd', 'e'];
    const disks = new Map(nodes.map((name) => [name, memoryDisk()]));
    const open = (name: string): LogStorage => wrap(logOn(disks.get(name) as Disk));
    const someOf = (all: readonly string[], count: number): string[] =>
      all
        .map((name) => ({ name, order: prng.float() }))
        .toSorted((a, b) => a.order - b.order)
        .slice(0, count)
        .map(({ name }) => name);
    const minority = (nodes.length - 1) / 2;
    const group = new TestGroup(nodes, { storage: open });
    const leader = group.electLeader().name;
    group.clock.advance(100);
    const lagging = someOf(
      nodes.filter((name) => name !== leader),
      minority,
    );
    for (const name of lagging) group.crash(name);
    for (const order of orders) valueOf(proposeAndWait(group, leader, order));
    for (const name of nodes) group.crash(name);
    for (const name of someOf(
      nodes.filter((other) => !lagging.includes(other)),
      prng.between(1, minority),
    ))
      damage(disks.get(name) as Disk, (bytes) =>
        bytes.subarray(0, prng.between(1, bytes.indexOf('order-19-'))),
      );
    for (const name of someOf(nodes, nodes.length)) {
      group.replace(name, open(name));
      group.clock.advance(prng.below(3000));
    }
    group.clock.advance(8000);
    return [...group.nodes.values()].every(({ ledger }) => ledger.lines.join() === orders.join());
  }
  const seeds = Array.from({ length: 40 }, (_, at) => at + 1);

  it('loses no acknowledged write', () => {
    expect(seeds.filter((seed) => !keepsAllWrites(seed))).toEqual([]);
  }, 120_000);

  it('loses some with a planted bug: a storage that does not report the truncation', () => {
    const hiding = (log: LogStorage): LogStorage => ({
      write: (groupId, write, done) => log.write(groupId, write, done),
      recover: (groupId, done) =>
        log.recover(groupId, (outcome) => {
          if (outcome.ok) Reflect.deleteProperty(outcome.value.storage ?? {}, 'isTruncated');
          done(outcome);
        }),
    });
    expect(seeds.some((seed) => !keepsAllWrites(seed, hiding))).toBe(true);
  }, 120_000);
});

it('a write that is torn at a sector boundary does not restrict the vote', () => {
  const { group, damaged, behind, diskOf, restart } = afterOrders();
  const log = logOn(diskOf(damaged));
  const { entries } = now<{ entries: readonly { index: number; term: number }[] }>((done) =>
    log.recover(0, done),
  );
  const { index = 0, term = 0 } = entries.at(-1) ?? {};
  const entry = {
    index: index + 1,
    term,
    kind: 'command',
    session: null,
    command: new Uint8Array(2000).fill(7),
  } as const;
  now((done) => log.write(0, { hardState: null, base: null, truncateAfter: null, entries: [entry] }, done));
  damage(diskOf(damaged), (bytes) => bytes.fill(0, Math.floor(bytes.lastIndexOf('REND') / 512 - 1) * 512));
  restart(damaged, behind);
  expect(group.leader?.ledger.lines).toEqual(orders);
});

it('a flipped bit anywhere in the last frame is corruption, not a torn write', () => {
  const { damaged, diskOf } = afterOrders();
  const disk = diskOf(damaged);
  const codes = new Set<string>();
  let length = 1;
  for (let at = 0; at < length; at++) {
    let start = 0;
    const flip = (bytes: Buffer): Buffer =>
      bytes.fill((bytes[start + at] as number) ^ 8, start + at, start + at + 1);
    damage(disk, (bytes) => {
      start = bytes.lastIndexOf('RFRM');
      length = bytes.lastIndexOf('REND') + 4 - start;
      return flip(bytes);
    });
    logOn(disk).recover(0, (outcome) =>
      codes.add(outcome.ok ? `opened after a flip at ${at}` : outcome.error.code),
    );
    damage(disk, flip);
  }
  expect([length > 40, ...codes]).toEqual([true, 'RAFT_LOG_DAMAGED']);
});
