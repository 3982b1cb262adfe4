/** Reading entries back from a write-ahead log that is written, copied forward and recycled meanwhile. */
import { type Disk, diskError, memoryDisk, type Outcome, Prng } from '@cluster/core';
import { toPromise } from '@cluster/core/support';
import { describe, expect, it } from 'vitest';
import { type Entry, type RecoveredLog, WriteAheadLog } from '../src/index.ts';
import { entriesIn } from '../src/recovered-log.ts';
import { words } from './support/ledger.ts';
import { entry, openIndexedWal, put, recovered } from './support/wal.ts';

const [busy, idle] = [1, 2];
const entries = (first: number, last: number, term = 1, bytes = 20): Entry[] =>
  Array.from({ length: last - first + 1 }, (_, at) => entry(first + at, term, `${first + at}`.padEnd(bytes)));
const shown = (list: readonly Entry[]): string =>
  JSON.stringify(list.map((one) => ({ ...one, command: words(one.command) })));

function read(
  wal: WriteAheadLog,
  groupId: number,
  from: number,
  to: number,
): { outcome?: Outcome<readonly Entry[]> } {
  const call: { outcome?: Outcome<readonly Entry[]> } = {};
  wal.read?.(groupId, from, to, (outcome) => (call.outcome = outcome));
  return call;
}

/** A log with five entries of the idle group, whose next open or read of a file can be intercepted. */
function setUp() {
  const inner = memoryDisk();
  const next: Partial<Record<'open' | 'read', (run: () => void, fail: () => void) => void>> = {};
  const intercept = (
    call: 'open' | 'read',
    run: () => void,
    done: (failed: Outcome<never>) => void,
  ): void => {
    const interceptor = next[call] ?? run;
    delete next[call];
    interceptor(run, () => done({ ok: false, error: diskError('DISK_IO', 'The disk has failed.') }));
  };
  const disk: Disk = {
    ...inner,
    open: (path, options, done) =>
      intercept(
        'open',
        () =>
          inner.open(path, options, (opened) => {
            if (opened.ok) {
              const plainRead = opened.value.read.bind(opened.value);
              opened.value.read = (offset, length, ended) =>
                intercept('read', () => plainRead(offset, length, ended), ended);
            }
            done(opened);
          }),
        done,
      ),
  };
  const wal = openIndexedWal(disk);
  for (const groupId of [busy, idle]) recovered(wal, groupId);
  put(wal, { entries: entries(1, 5) }, idle);
  const hold = (call: 'open' | 'read'): (() => void) => {
    let resume = (): void => undefined;
    next[call] = (run) => (resume = run);
    return () => resume();
  };
  const churn = (): void => {
    for (let index = 1; index <= 100; index++) {
      put(wal, { entries: entries(index, index, 1, 500) }, busy);
      if (index % 10 === 0) put(wal, { base: { index, term: 1 } }, busy);
    }
  };
  return { disk, wal, next, hold, churn };
}

describe('a read of the write-ahead log', () => {
  it.each(['open', 'read'] as const)('follows entries whose segment is recycled before its %s', (call) => {
    const { wal, hold, churn } = setUp();
    const [first] = wal.segments;
    const resume = hold(call);
    const reading = read(wal, idle, 2, 4);
    churn();
    expect([wal.segments.includes(first ?? ''), reading.outcome]).toEqual([false, undefined]);
    resume();
    expect(reading.outcome).toEqual({ ok: true, value: entries(2, 4) });
  });

  it('fails if its entries are compacted, and their segment is recycled', () => {
    const { wal, hold, churn } = setUp();
    const resume = hold('read');
    const reading = read(wal, idle, 2, 4);
    put(wal, { base: { index: 5, term: 1 } }, idle);
    churn();
    resume();
    expect(reading.outcome).toMatchObject({ error: { code: 'RAFT_ARGUMENT_INVALID' } });
  });

  it('fails on an I/O error and on a flipped bit, and does not fail the log', async () => {
    const { disk, wal, next } = setUp();
    next.read = (_run, fail) => fail();
    expect(read(wal, idle, 1, 5).outcome).toMatchObject({ error: { code: 'RAFT_STORAGE_FAILED' } });
    expect(read(wal, idle, 1, 5).outcome).toEqual({ ok: true, value: entries(1, 5) });
    await toPromise<void>((done) =>
      disk.open(
        wal.segments[0] ?? '',
        { create: false },
        (file) => file.ok && file.value.write(100, Uint8Array.of(255), done),
      ),
    );
    expect(read(wal, idle, 1, 5).outcome).toMatchObject({ error: { code: 'RAFT_LOG_DAMAGED' } });
    expect(put(wal, { entries: entries(1, 1) }, busy)?.ok).toBe(true);
  });

  it('ends before the log is closed, and later ones fail', () => {
    const { wal, hold } = setUp();
    const resume = hold('open');
    const reading = read(wal, idle, 1, 5);
    let isClosed = false;
    wal.close(() => (isClosed = true));
    expect(isClosed).toBe(false);
    resume();
    const failed = { outcome: { error: { code: 'RAFT_STORAGE_CLOSED' } } };
    expect([isClosed, reading, read(wal, idle, 1, 5)]).toMatchObject([true, failed, failed]);
  });

  it('returns commands that keep no other bytes in memory', () => {
    const { outcome } = read(setUp().wal, idle, 1, 2);
    expect(outcome?.ok && outcome.value.map(({ command }) => command.buffer.byteLength)).toEqual([20, 20]);
  });

  describe('of entries that are far apart', () => {
    /** Each read of a file takes one event loop turn. */
    function scattered(failingRead?: number) {
      const inner = memoryDisk();
      const turn: (() => void)[] = [];
      let [isSlow, count] = [false, 0];
      const disk: Disk = {
        ...inner,
        open: (path, options, done) =>
          inner.open(path, options, (opened) => {
            if (opened.ok && isSlow) {
              const plainRead = opened.value.read.bind(opened.value);
              opened.value.read = (offset, length, ended) => {
                if (++count === failingRead)
                  ended({ ok: false, error: diskError('DISK_IO', 'It has failed.') });
                else turn.push(() => plainRead(offset, length, ended));
              };
            }
            done(opened);
          }),
      };
      const wal = new WriteAheadLog({ disk, cacheBytes: 0 });
      for (const groupId of [busy, idle]) recovered(wal, groupId);
      for (let index = 1; index <= 64; index++) {
        put(wal, { entries: entries(index, index) }, idle);
        put(wal, { entries: entries(index, index, 1, 40_000) }, busy);
      }
      isSlow = true;
      return { reading: read(wal, idle, 1, 64), turn };
    }

    it('does not take an event loop turn for each, and limits the reads in flight', () => {
      const { reading, turn } = scattered();
      const inFlight: number[] = [];
      while (turn.length > 0) {
        inFlight.push(turn.length);
        for (const run of turn.splice(0).reverse()) run();
      }
      expect([inFlight, reading.outcome]).toEqual([[32, 32], { ok: true, value: entries(1, 64) }]);
    });

    it('fails only when its other reads of the file have ended', () => {
      const { reading, turn } = scattered(2);
      expect(reading.outcome).toBeUndefined();
      for (const run of turn.splice(0)) run();
      expect([turn, reading.outcome]).toMatchObject([[], { error: { code: 'RAFT_STORAGE_FAILED' } }]);
    });
  });

  it('follows the outline of a group that is recovered a second time', async () => {
    const { wal, churn } = setUp();
    churn();
    put(wal, { base: { index: 1, term: 1 } }, idle);
    wal.release(idle);
    const log = await toPromise<RecoveredLog>((done) => wal.recover(idle, done, { acceptsOutline: true }));
    expect([log.entries, entriesIn(log, 0, Infinity)]).toEqual([
      [],
      entries(2, 5).map((one) => ({ ...one, command: new Uint8Array(0) })),
    ]);
    expect(read(wal, idle, 2, 5).outcome).toEqual({ ok: true, value: entries(2, 5) });
    wal.release(idle);
    expect(recovered(wal, idle).entries).toEqual(entries(2, 5));
  });

  it.each([1, 2])('agrees with an array under random writes and restarts (seed %i)', async (seed) => {
    const prng = Prng.fromSeed(seed, 'reads');
    const disk = memoryDisk();
    const logs = [0, 1, 2].map((groupId) => ({ groupId, base: 0, term: 1, list: [] as Entry[] }));
    const open = async (): Promise<WriteAheadLog> => {
      const opened = openIndexedWal(disk);
      for (const { groupId, list } of logs) {
        const log = await toPromise<RecoveredLog>((done) =>
          opened.recover(groupId, done, { acceptsOutline: true }),
        );
        expect(shown(entriesIn(log, 0, Infinity))).toBe(
          shown(list.map((one) => ({ ...one, command: new Uint8Array(0) }))),
        );
      }
      return opened;
    };
    let wal = await open();
    for (let step = 0; step < 300; step++) {
      // Group 0 is nearly idle, so it is copied forward.
      const log = logs[prng.chance(0.05) ? 0 : 1 + prng.below(2)] as (typeof logs)[number];
      const count = prng.below(log.list.length + 1);
      if (prng.chance(0.1)) {
        log.list.length = count;
        log.term++;
        put(wal, { truncateAfter: log.base + count }, log.groupId);
      } else if (prng.chance(0.3) && count > 0) {
        // The leader's snapshot may be far ahead, as after an index jump.
        const { index, term } = prng.chance(0.1)
          ? { index: log.base + 2 ** 33, term: log.term }
          : (log.list[count - 1] as Entry);
        log.list = log.list.filter((one) => one.index > index);
        log.base = index;
        put(wal, { base: { index, term } }, log.groupId);
      }
      const next = log.base + log.list.length + 1;
      const added = entries(next, next + prng.below(4), log.term, prng.below(300));
      log.list.push(...added);
      expect(put(wal, { entries: added }, log.groupId)?.ok).toBe(true);
      if (prng.chance(0.03)) wal = await open();
      for (const { groupId, base, list } of logs.filter((one) => one.list.length > 0)) {
        const from = prng.below(list.length);
        const { outcome } = read(wal, groupId, base + from + 1, base + list.length);
        expect(outcome?.ok && shown(outcome.value)).toBe(shown(list.slice(from)));
      }
    }
  });
});
