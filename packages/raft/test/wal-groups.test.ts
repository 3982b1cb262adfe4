/** Groups that share a write-ahead log: copying entries forward, restarting and deleting. */
import { type Disk, memoryDisk, type Outcome, Prng } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import { type LogWrite, MemoryLogStorage, type RecoveredLog, type WriteAheadLog } from '../src/index.ts';
import { words } from './support/ledger.ts';
import { TornDisk } from './support/torn-disk.ts';
import { entry, openWal, put, recover, recovered } from './support/wal.ts';

const [busy, idle] = [1, 2];
const record = { nodeId: 'a', voters: ['a', 'b'], log: 2 ** 40, starts: [7, 2 ** 33], missing: 0 };
const voted = { hardState: { term: 3, vote: 'b' }, storage: record };
const entries = (first: number, last: number, term = 1, bytes = 20) =>
  Array.from({ length: last - first + 1 }, (_, at) => entry(first + at, term, `${first + at}`.padEnd(bytes)));

/** Appends entries of 500 bytes to the busy group, and compacts them. */
function churn(wal: WriteAheadLog, first: number, last: number): void {
  for (let index = first; index <= last; index++) {
    put(wal, { entries: entries(index, index, 1, 500) }, busy);
    if (index % 10 === 0) put(wal, { base: { index, term: 1 } }, busy);
  }
}

function remove(wal: WriteAheadLog, groupId: number): Outcome<void> | undefined {
  let result: Outcome<void> | undefined;
  wal.release(groupId);
  wal.delete(groupId, 'a', (outcome) => (result = outcome));
  return result;
}

function opened(disk: Disk, ...groupIds: number[]): WriteAheadLog {
  const wal = openWal(disk);
  for (const groupId of groupIds) recovered(wal, groupId);
  return wal;
}

const contents = ({ base, entries: kept }: RecoveredLog): string =>
  JSON.stringify([base, kept.map(({ index, term, command }) => [index, term, words(command).trim()])]);

describe('a group that does not compact', () => {
  it.each(['runs', 'has stopped', 'was not started'])('does not pin the log if it %s', (state) => {
    const disk = memoryDisk();
    let wal = opened(disk, busy, idle);
    put(wal, { ...voted, entries: entries(1, 5) }, idle);
    if (state === 'has stopped') wal.release(idle);
    if (state === 'was not started') wal = opened(disk, busy);
    churn(wal, 1, 500);
    expect(wal.segments.length).toBeLessThanOrEqual(3);
    const expected = { ...voted, base: { index: 0, term: 0 }, entries: entries(1, 5) };
    wal.release(idle);
    expect(recovered(wal, idle)).toEqual(expected);
    expect(recovered(openWal(disk), idle)).toEqual(expected);
  });

  it('is copied rarely if it is large, and the log stays within about three times its size', () => {
    const disk = memoryDisk();
    const wal = opened(disk, busy, idle);
    // Ten segments.
    for (let index = 1; index <= 70; index++) put(wal, { entries: entries(index, index, 1, 500) }, idle);
    let most = 0;
    for (let index = 1; index <= 1000; index++) {
      churn(wal, index, index);
      most = Math.max(most, wal.segments.length);
    }
    expect(most).toBeGreaterThan(20);
    expect(most).toBeLessThanOrEqual(38);
    expect(recovered(openWal(disk), idle).entries).toEqual(entries(1, 70, 1, 500));
  });

  it('is not copied to a nearly full disk', () => {
    let freeBytes = 0;
    const inner = new TornDisk().port();
    const wal = opened({ ...inner, freeBytes: (done) => done({ ok: true, value: freeBytes }) }, busy, idle);
    put(wal, { entries: entries(1, 5) }, idle);
    churn(wal, 1, 100);
    expect(wal.segments.length).toBeGreaterThan(10);
    freeBytes = 1e6;
    churn(wal, 101, 110);
    expect(wal.segments.length).toBeLessThanOrEqual(3);
  });

  it('fails the log, and keeps its segment, if its entries are corrupt', () => {
    const disk = new TornDisk();
    const wal = opened(disk.port(), busy, idle);
    put(wal, { entries: entries(1, 5) }, idle);
    const [first = ''] = wal.segments;
    disk.file(first).current.fill(1, 100, 104);
    churn(wal, 1, 30);
    expect(put(wal, {}, busy)).toMatchObject({ ok: false, error: { code: 'RAFT_LOG_DAMAGED' } });
    expect(disk.names.has(first)).toBe(true);
  });
});

describe('a deleted group', () => {
  it('frees its segments, although another group shares them', () => {
    const disk = new TornDisk();
    const wal = opened(disk.port(), busy, idle);
    put(wal, { entries: entries(1, 5) }, idle);
    for (let index = 1; index <= 100; index++) put(wal, { entries: entries(index, index, 1, 500) }, busy);
    expect(remove(wal, busy)?.ok).toBe(true);
    expect([...disk.names.keys()].filter((name) => name.startsWith('wal/')).length).toBeLessThanOrEqual(2);
    expect(recovered(openWal(disk.port()), idle).entries).toEqual(entries(1, 5));
  });

  it('keeps its term, vote and last start ID for its successor, when its segments are long gone', () => {
    const disk = memoryDisk();
    const wal = opened(disk, busy, idle);
    put(wal, { ...voted, base: { index: 40, term: 2 }, entries: entries(41, 45, 2) }, idle);
    remove(wal, idle);
    churn(wal, 1, 100);
    expect(recovered(openWal(disk), idle)).toEqual({
      hardState: voted.hardState,
      base: { index: 0, term: 0 },
      entries: [],
      storage: { nodeId: 'a', voters: [], log: 0, starts: [], missing: 2 ** 33, isSuccessor: true },
    });
  });
});

/** A random write that continues a log. */
function nextWrite(prng: Prng, log: RecoveredLog, compacts: boolean): Partial<LogWrite> {
  const last = log.base.index + log.entries.length;
  const { term } = log.hardState;
  const kept = prng.pick(log.entries);
  if (compacts && kept !== undefined && prng.chance(0.3))
    return { base: { index: kept.index, term: kept.term } };
  if (!prng.chance(0.1))
    return { entries: entries(last + 1, last + prng.between(1, 3), term, compacts ? 600 : 30) };
  const hardState = { term: term + 1, vote: 'b' };
  if (prng.chance(0.5)) return { hardState, truncateAfter: prng.between(log.base.index, last) };
  // A snapshot from a new leader replaces the whole log.
  const index = prng.between(log.base.index + 1, last + 3);
  return { hardState, base: { index, term: term + 1 }, truncateAfter: index < last ? index : null };
}

it('loses and revives nothing when power cuts interrupt copies, deletions and returns', () => {
  for (let seed = 1; seed <= 40; seed++) {
    const prng = Prng.fromSeed(seed, 'groups');
    const disk = new TornDisk();
    const models = [0, 1, 2].map(() => new MemoryLogStorage());
    const modelOf = (groupId: number) => recovered(new MemoryLogStorage(models[groupId]));
    let inFlight: { groupId: number; apply: () => void } | null = null;
    for (let crash = 0; crash < 8; crash++) {
      const wal = openWal(disk.port());
      const start = (groupId: number, isAfterCrash: boolean): boolean => {
        const read = recover(wal, groupId);
        if (read === undefined) return false;
        if (!read.ok) throw read.error;
        const found = contents(read.value);
        const differs = found !== contents(modelOf(groupId));
        if (isAfterCrash && differs && inFlight?.groupId === groupId) inFlight.apply();
        expect(found, `seed ${seed}`).toEqual(contents(modelOf(groupId)));
        expect(read.value.loss).toBeUndefined();
        const { hardState, storage } = read.value;
        put(models[groupId] as MemoryLogStorage, { hardState });
        return put(wal, { hardState, storage: storage ?? record }, groupId) !== undefined;
      };
      for (const groupId of models.keys()) start(groupId, true);
      disk.left = prng.between(1, 400);
      for (let isUp = true; isUp;) {
        const groupId = prng.pick([0, 0, 0, 0, 0, 0, 1, 2]) ?? 0;
        const kind = prng.below(20);
        const write = nextWrite(prng, modelOf(groupId), groupId === 0);
        const apply = () => {
          if (kind === 0) models[groupId] = new MemoryLogStorage();
          else put(models[groupId] as MemoryLogStorage, write);
        };
        inFlight = { groupId, apply };
        const outcome = kind === 0 ? remove(wal, groupId) : put(wal, write, groupId);
        if (outcome === undefined) break;
        expect(outcome.ok).toBe(true);
        apply();
        inFlight = null;
        if (kind > 1) continue;
        wal.release(groupId);
        isUp = start(groupId, false);
      }
      disk.power(prng);
    }
  }
}, 60_000);
