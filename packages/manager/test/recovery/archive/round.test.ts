/** The cut of one round, for scripted Raft logs. */
import { KvDatabase } from '@cluster/transactions/testing';
import { expect, it } from 'vitest';
import type { LockEntry } from '../../../src/network/messaging/archive-schemas.ts';
import type { Found, Wanted } from '../../../src/recovery/archive/log-sources.ts';
import { collectRound, type RoundOptions } from '../../../src/recovery/archive/round.ts';

/** `+T` prepares T, `=T` commits it and `-T` aborts it. Each `|` is where one read barrier finds the log. */
type Script = string;
const kinds: Readonly<Record<string, LockEntry['kind']>> = {
  '+': 'prepare',
  '=': 'committed',
  '-': 'aborted',
};

function viewOf(script: Script, barriers: number, after: number): Found {
  const words = script.split('|').slice(0, barriers).join(' ').split(' ').filter(Boolean);
  const locks = words.map((word, at) => ({
    index: at + 1,
    term: 1,
    id: word.slice(1),
    kind: kinds[word.charAt(0)] ?? 'aborted',
  }));
  const holder = locks.reduce<string | null>(
    (held, { id, kind }) => (kind === 'prepare' ? (held ?? id) : held === id ? null : held),
    null,
  );
  const termAfter = after <= locks.length ? 1 : null;
  return {
    source: 'n1',
    log: 'log',
    index: locks.length,
    term: 1,
    holder,
    termAfter,
    locks: locks.slice(after),
  };
}

/** @returns the index of each group and its closing command, such as `1 committed T`. */
async function roundOf(
  scripts: readonly Script[],
  outcomeOf: (id: string) => string | null = () => 'aborted',
  archivedIndex?: number,
) {
  const ids = scripts.map((_, at) => (at === 0 ? 0 : at + 2));
  const database = new KvDatabase();
  let barriers = 0;
  const survey = async (wanted: readonly Wanted[], barrierMs: number | null) => {
    if (barrierMs !== null) barriers++;
    return new Map(
      wanted.map(({ group, after }) => [group, viewOf(scripts[ids.indexOf(group)] ?? '', barriers, after)]),
    );
  };
  const clock = { nowMs: () => 0, setTimer: () => ({ cancel: () => undefined }) };
  const options = {
    context: { clock, wallClock: clock, config: { queryTimeoutMs: 1000, attemptTimeoutMs: 100, raft: {} } },
    catalogue: { replicas: null, known: null },
    replicas: {
      ids,
      databases: ids.map((group) => ({ group, name: `${group}`, database })),
      databaseOf: () => database,
    },
    sources: { survey, entries: () => [] },
    transactions: { outcomeOf: async (id: string) => outcomeOf(id) },
    keptRecords: async () => [],
  } as unknown as RoundOptions;
  const index = archivedIndex ?? 0;
  const previous = [{ group: 0, log: 'log', since: 0, after: 0, index, term: 1 }];
  const round = await collectRound(options, {
    everyMs: 100,
    previous,
    signal: new AbortController().signal,
    timeline: 'log',
  });
  const cut = round.groups.map(({ closing, index: at }) => {
    const entry = closing[0] && database.transactions.decode?.(closing[0]);
    return entry?.kind === 'finish' ? `${at} ${entry.outcome} ${entry.id}` : `${at}`;
  });
  return { cut, barriers, isOneCut: round.isOneCut, broken: round.broken };
}

it('needs one barrier without transactions', async () => {
  expect(await roundOf(['+T -T | +U', ''])).toMatchObject({ cut: ['2', '0'], barriers: 1, isOneCut: true });
});

it('moves a log forward to the prepare of a commit, and no further', async () => {
  expect((await roundOf(['+T =T |', '| +T =T +U =U'])).cut).toEqual(['2', '1 committed T']);
});

it('follows the commits that a move includes', async () => {
  const { cut } = await roundOf(['+T =T |', '| +U =U +T', '| +U']);
  expect(cut).toEqual(['2', '3 committed T', '1 committed U']);
});

it('ignores a prepare that the lock has refused', async () => {
  expect((await roundOf(['+T =T |', '+U | +T -U +T'])).cut).toEqual(['2', '4 committed T']);
});

it('commits a transaction that is decided, although no log has its outcome', async () => {
  expect((await roundOf(['+T |', '| +T'], () => 'committed')).cut).toEqual([
    '1 committed T',
    '1 committed T',
  ]);
});

it('commits a holder whose decision the control store has already forgotten, after a third barrier', async () => {
  expect(await roundOf(['+T | =T |', '| | +T'])).toMatchObject({
    cut: ['1 committed T', '1 committed T'],
    barriers: 3,
  });
});

it('aborts an undecided holder, and leaves one of another control store in doubt', async () => {
  expect((await roundOf(['+T', '+U'], (id) => (id === 'T' ? 'aborted' : null))).cut).toEqual([
    '1 aborted T',
    '1',
  ]);
});

it('is not one cut if a decision cannot be read', async () => {
  const unavailable = (): never => {
    throw new Error('no quorum');
  };
  expect(await roundOf(['+T', ''], unavailable)).toMatchObject({ cut: ['1', '0'], isOneCut: false });
});

it('records a gap for a log that is behind its archive, but not for a replica that only lags', async () => {
  expect((await roundOf(['+T -T'], undefined, 3)).broken).toEqual([0]);
  expect((await roundOf(['+T -T'], undefined, 2)).broken).toEqual([]);
});
