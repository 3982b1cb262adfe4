/** A large copy forward takes many event loop turns. Here each disk operation ends a turn. */
import { type Disk, type DiskFile, type Done, memoryDisk, Prng } from '@cluster/core';
import { afterEach, expect, it, vi } from 'vitest';
import { ByteReader, ByteWriter } from '../src/bytes.ts';
import type * as Checksums from '../src/crc32c.ts';
import { type Entry, type LogWrite, WriteAheadLog } from '../src/index.ts';
import { writeFrame, writeRecords } from '../src/wal/format.ts';
import { encodeFrame } from '../src/wal/sliced-frames.ts';
import { TornDisk } from './support/torn-disk.ts';
import { entry, put, recovered, write } from './support/wal.ts';

/** Small segments have small slices, so it is cheap to interrupt a copy at every point. */
const sliceBytes = 4096;
const work = vi.hoisted(() => ({ bytes: 0 }));

vi.mock('../src/crc32c.ts', async (original) => {
  const { crc32c } = await original<typeof Checksums>();
  const counted: typeof crc32c = (bytes, seed, from = 0, to = bytes.length) => {
    work.bytes += to - from;
    return crc32c(bytes, seed, from, to);
  };
  return { crc32c: counted };
});
afterEach(() => void vi.restoreAllMocks());

const [busy, idle] = [0, 1];
const entries = (first: number, last: number, term = 1): Entry[] =>
  Array.from({ length: last - first + 1 }, (_, at) => entry(first + at, term, `${first + at}`.padEnd(500)));
const open = (disk: Disk): WriteAheadLog =>
  new WriteAheadLog({ disk, segmentBytes: 16_384, growthBytes: 16_384 });
const text = (log: readonly Entry[]): string[] =>
  log.map(({ index, term, command }) => `${index} ${term} ${new TextDecoder().decode(command)}`);
const stored = (disk: Disk, groupId = idle): string[] => text(recovered(open(disk), groupId).entries);

class Turns {
  readonly wal: WriteAheadLog;
  freeBytes = Infinity;
  #pending: (() => void)[] | null = null;

  constructor(disk: Disk, groups = 1, count = 20) {
    const later =
      <T>(done: Done<T>): Done<T> =>
      (outcome) =>
        this.#pending === null ? done(outcome) : void this.#pending.push(() => done(outcome));
    const delayed = (file: DiskFile): DiskFile => ({
      path: file.path,
      size: (done) => file.size(later(done)),
      read: (offset, length, done) => file.read(offset, length, later(done)),
      write: (offset, bytes, done) => file.write(offset, bytes, later(done)),
      sync: (done) => file.sync(later(done)),
      allocate: (length, done) => file.allocate(length, later(done)),
      truncate: (length, done) => file.truncate(length, later(done)),
      close: (done) => file.close(later(done)),
    });
    this.wal = open({
      ...disk,
      open: (path, options, done) =>
        disk.open(path, options, (file) =>
          later(done)(file.ok ? { ok: true, value: delayed(file.value) } : file),
        ),
      rename: (from, to, done) => disk.rename(from, to, later(done)),
      remove: (path, done) => disk.remove(path, later(done)),
      freeBytes: (done) => done({ ok: true, value: this.freeBytes }),
    });
    recovered(this.wal, busy);
    for (let id = 1; id <= groups; id++) put(this.wal, { entries: entries(1, count) }, id);
  }

  /** Starts a copy, by writing this many entries to the busy group and deleting it. */
  begin(count = 50): this {
    this.#pending = null;
    this.wal.release(busy);
    const { hardState, storage } = recovered(this.wal, busy);
    put(this.wal, { hardState, ...(storage && { storage }) }, busy);
    put(this.wal, { entries: entries(1, count) }, busy);
    this.wal.release(busy);
    this.#pending = [];
    this.wal.delete(busy, 'a', () => undefined);
    return this;
  }

  /** @returns whether work remains. */
  run(turns = Infinity): boolean {
    for (let turn = 0; turn < turns && this.#pending?.length; turn++) this.#pending.shift()?.();
    return this.#pending?.length !== 0;
  }
}

it.each([
  [1, 200],
  [200, 1],
])('bounds the work per turn for %i groups of %i entries, also when it copies a copy', (groups, count) => {
  const disk = memoryDisk();
  const turns = new Turns(disk, groups, count);
  const commands = [vi.spyOn(ByteWriter.prototype, 'blob'), vi.spyOn(ByteReader.prototype, 'blob')];
  for (let copy = 0; copy < 2; copy++) {
    const before = turns.wal.segments;
    turns.begin(500);
    for (let isBusy = true; isBusy;) {
      work.bytes = 0;
      for (const spy of commands) spy.mockClear();
      isBusy = turns.run(1);
      for (const spy of commands) work.bytes += 500 * spy.mock.calls.length;
      expect(work.bytes).toBeLessThan(3 * sliceBytes);
    }
    expect(turns.wal.segments).not.toContain(before[0]);
  }
  const wal = open(disk);
  for (let id = 1; id <= groups; id++)
    expect(text(recovered(wal, id).entries)).toEqual(text(entries(1, count)));
});

it('encodes the same bytes in slices as in one step', () => {
  const chain = { crc: 7, sequence: 9 };
  const copy = write({ truncateAfter: 0, entries: entries(1, 20) });
  const [whole, sliced] = [new ByteWriter(), new ByteWriter()];
  writeFrame(whole, chain, (to) => [1, 2].forEach((groupId) => writeRecords(to, groupId, copy)));
  Array.from(
    encodeFrame(
      sliced,
      chain,
      [1, 2].map((groupId) => ({ groupId, write: copy })),
    ),
  );
  expect(sliced.view()).toEqual(whole.view());
});

/** Interrupts a copy after each of its turns. */
function atEveryTurn(check: (turns: Turns, disk: TornDisk, at: number) => void): void {
  for (let at = 0, isBusy = true; isBusy; at++) {
    const disk = new TornDisk();
    const turns = new Turns(disk.port()).begin();
    const [first] = turns.wal.segments;
    isBusy = turns.run(at);
    expect(isBusy || turns.wal.segments[0] !== first).toBe(true);
    check(turns, disk, at);
  }
}

it.each(['kill', 'power'] as const)('loses nothing in a crash at any turn: %s', (crash) =>
  atEveryTurn((_, disk, at) => {
    disk[crash](Prng.fromSeed(at, 'slices'));
    const { entries: kept, loss } = recovered(open(disk.port()), idle);
    expect([text(kept), loss]).toEqual([text(entries(1, 20)), undefined]);
  }),
);

it.each<[string, Partial<LogWrite> | null, Entry[]]>([
  ['an append', { entries: entries(21, 22) }, entries(1, 22)],
  ['a truncation', { truncateAfter: 5, entries: entries(6, 7, 2) }, [...entries(1, 5), ...entries(6, 7, 2)]],
  ['a compaction', { base: { index: 9, term: 1 } }, entries(10, 20)],
  ['a deletion', null, []],
])('keeps %s at any turn', (_, change, expected) =>
  atEveryTurn((turns, disk, at) => {
    const done = vi.fn<Done<void>>();
    if (change === null) turns.wal.delete(idle, 'a', done);
    else turns.wal.write(idle, write(change), done);
    turns.run();
    expect(done).toHaveBeenCalledExactlyOnceWith({ ok: true, value: undefined });
    disk.power(Prng.fromSeed(at, 'slices'));
    expect(stored(disk.port())).toEqual(text(expected));
  }),
);

it('closes at any turn', () =>
  atEveryTurn((turns, disk) => {
    const done = vi.fn<Done<void>>();
    turns.wal.close(done);
    turns.run();
    expect(done).toHaveBeenCalledExactlyOnceWith({ ok: true, value: undefined });
    expect(stored(disk.port())).toEqual(text(entries(1, 20)));
  }));

it('postpones a copy if the disk fills up while it is read', () => {
  const disk = new TornDisk();
  const turns = new Turns(disk.port()).begin();
  const [first] = turns.wal.segments;
  while (!disk.operations.includes(`read ${first}`)) expect(turns.run(1)).toBe(true);
  turns.freeBytes = 0;
  expect(turns.run(1000)).toBe(false);
  expect(turns.wal.segments).toContain(first);
  turns.freeBytes = Infinity;
  turns.begin().run();
  expect(turns.wal.segments).not.toContain(first);
  expect(stored(disk.port())).toEqual(text(entries(1, 20)));
});
