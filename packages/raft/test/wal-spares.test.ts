/** Segments that snapshots have covered are recycled. */
import { type Disk, Prng } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import { WriteAheadLog } from '../src/index.ts';
import { TornDisk } from './support/torn-disk.ts';
import { entry, openWal, put, recovered, small } from './support/wal.ts';

/** Two of these do not fit into a small segment. */
const large = (index: number): ReturnType<typeof entry> => entry(index, 1, 'x'.repeat(3000));

function append(wal: WriteAheadLog, from: number, to: number): void {
  for (let index = from; index <= to; index++) expect(put(wal, { entries: [large(index)] })?.ok).toBe(true);
}

const cover = (wal: WriteAheadLog, index: number): unknown => put(wal, { base: { index, term: 1 } });
const sparesOn = ({ names }: TornDisk): string[] =>
  [...names.keys()].filter((name) => name.includes('spare')).sort();
const indexesOn = (disk: TornDisk): number[] =>
  recovered(openWal(disk.port())).entries.map(({ index }) => index);

/** A log of seven segments. The test controls when spare segments open and when directories are synced. */
function slowLog(): {
  disk: TornDisk;
  wal: WriteAheadLog;
  opening: (() => void)[];
  syncing: (() => void)[];
  holdSyncs: () => void;
} {
  const disk = new TornDisk();
  const port = disk.port();
  const opening: (() => void)[] = [];
  const syncing: (() => void)[] = [];
  let holds = false;
  const slow: Disk = {
    ...port,
    open: (...call) =>
      call[0].includes('spare') ? opening.push(() => port.open(...call)) : port.open(...call),
    syncDirectory: (...call) =>
      holds ? syncing.push(() => port.syncDirectory(...call)) : port.syncDirectory(...call),
  };
  const wal = openWal(slow);
  recovered(wal);
  append(wal, 1, 7);
  return { disk, wal, opening, syncing, holdSyncs: () => (holds = true) };
}

describe('spare segments', () => {
  it('are returned to a disk that is nearly full', () => {
    const disk = new TornDisk();
    let freeBytes = Infinity;
    const wal = openWal({ ...disk.port(), freeBytes: (done) => done({ ok: true, value: freeBytes }) });
    recovered(wal);
    append(wal, 1, 7);
    cover(wal, 2);
    expect(sparesOn(disk)).toHaveLength(2);
    freeBytes = 3 * small.segmentBytes;
    cover(wal, 5);
    expect([sparesOn(disk), wal.segments.length, indexesOn(disk)]).toEqual([[], 2, [6, 7]]);
  });

  it('are limited to four, and are reused before any new file is created', () => {
    const disk = new TornDisk();
    const wal = openWal(disk.port());
    recovered(wal);
    append(wal, 1, 7);
    cover(wal, 6);
    expect(sparesOn(disk)).toEqual(['wal/spare', 'wal/spare-2', 'wal/spare-3', 'wal/spare-4']);
    const files = sparesOn(disk).map((name) => disk.file(name));
    expect(files.map(({ durable }) => durable)).toEqual(files.map(() => new Uint8Array(small.segmentBytes)));
    append(wal, 8, 12);
    expect(wal.segments.map((path) => files.indexOf(disk.file(path)))).toEqual([-1, 0, 1, 2, 3, -1]);
    disk.power(Prng.fromSeed(1, 'power'));
    expect(indexesOn(disk)).toEqual([7, 8, 9, 10, 11, 12]);
  });

  it('are all removed when the log is opened', () => {
    const { disk, wal } = slowLog();
    cover(wal, 6);
    expect(sparesOn(disk)).toHaveLength(4);
    disk.kill();
    expect(indexesOn(disk)).toEqual([7]);
    expect(sparesOn(disk)).toEqual([]);
  });

  it('are overwritten one at a time, and none is used before that', () => {
    const { disk, wal, opening } = slowLog();
    cover(wal, 2);
    cover(wal, 3);
    expect(opening).toHaveLength(1);
    append(wal, 8, 8);
    expect(sparesOn(disk)).toHaveLength(3);
    opening.shift()?.();
    expect(opening).toHaveLength(1);
    append(wal, 9, 10);
    expect(sparesOn(disk)).toEqual(['wal/spare-2', 'wal/spare-3']);
  });

  it('are not overwritten while a crash could bring back their old name', () => {
    const { disk, wal, opening, syncing, holdSyncs } = slowLog();
    cover(wal, 1);
    holdSyncs();
    cover(wal, 2);
    expect(sparesOn(disk)).toHaveLength(2);
    opening.shift()?.();
    expect(opening).toHaveLength(0);
    syncing.shift()?.();
    expect(opening).toHaveLength(1);
  });

  it('delay closing the log only for the one that is being overwritten', () => {
    const { wal, opening } = slowLog();
    cover(wal, 3);
    let closed = 0;
    wal.close(() => closed++);
    expect(closed).toBe(0);
    opening.shift()?.();
    expect([closed, opening.length]).toEqual([1, 0]);
  });

  it('are truncated if the segment size has been reduced since the log was written', () => {
    const disk = new TornDisk();
    const before = new WriteAheadLog({ disk: disk.port(), ...small, segmentBytes: 4 * small.segmentBytes });
    recovered(before);
    append(before, 1, 8);
    const wal = openWal(disk.port());
    expect(recovered(wal).entries).toEqual([1, 2, 3, 4, 5, 6, 7, 8].map(large));
    append(wal, 9, 9);
    cover(wal, 8);
    expect(sparesOn(disk).map((name) => disk.file(name).current.length)).toEqual([4096, 4096]);
    append(wal, 10, 11);
    expect(indexesOn(disk)).toEqual([9, 10, 11]);
  });
});
