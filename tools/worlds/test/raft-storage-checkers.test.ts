import type { LogWrite } from '@cluster/raft';
import { encodeStorages } from '@cluster/raft/internal';
import { World } from '@cluster/sim';
import { describe, expect, test } from 'vitest';
import { AgreedStorages } from '../src/raft/agreed-storages.ts';
import { DurabilityWitness } from '../src/raft/durability-witness.ts';
import { LoggedVoters } from '../src/raft/logged-voters.ts';
import { metered } from '../src/raft/message-meter.ts';
import { QuorumLog } from '../src/raft/quorum-log.ts';
import type { DurableView, ReplicaView } from '../src/raft/views.ts';
import { brokenBy } from './broken-by.ts';

/** A disk with these starts, and this many entries of term 1. */
const disk = (starts: readonly number[], lastIndex = 0): DurableView => ({
  coveredIndex: 0,
  version: 0,
  lastIndex,
  termAt: (index) => (index === 0 ? 0 : index <= lastIndex ? 1 : undefined),
  holdsStart: (start) => starts.includes(start),
  hadBefore: () => false,
});

/** The log of a replica that knows nodes by these starts. */
const logThatKnows = (starts: Readonly<Record<string, number>>): ReplicaView =>
  ({ startOf: (node: string) => starts[node] }) as ReplicaView;

describe('a voter is identified by its name and its storage', () => {
  const voters = { voters: ['a', 'b'], outgoing: [] };
  const naming = (starts: Readonly<Record<string, number>>) => ({
    term: 1,
    kind: 'noop',
    command: encodeStorages({ log: 7, voters: ['a', 'b'], starts: new Map(Object.entries(starts)) }),
  });
  const broken = (second: ReturnType<typeof naming>, deciding = voters): string[] => {
    const found: string[] = [];
    const disks = new Map([
      ['a', disk([1, 2])],
      ['b', disk([5])],
    ]);
    const agreed = new AgreedStorages(disks, (invariant) => found.push(invariant));
    agreed.committed(1, naming({ a: 1, b: 4 }), voters);
    agreed.committed(2, second, deciding);
    return found;
  };

  test('it may restart, but its storage may not be replaced while it has a vote', () => {
    expect(broken(naming({ a: 2, b: 4 }))).toEqual([]);
    expect(broken(naming({ a: 1, b: 5 }))).toEqual(['a voter keeps its storage']);
    expect(broken(naming({ a: 1, b: 5 }), { voters: ['a'], outgoing: [] })).toEqual([]);
  });

  test('after losing its storage, it counts towards a commit only if the log names the new storage', () => {
    const disks = new Map([
      ['a', disk([1], 3)],
      ['b', disk([5], 3)],
    ]);
    const quorumLog = new QuorumLog(
      disks,
      () => undefined,
      () => ['b'],
    );
    const holders = quorumLog.holdersOf(3, 1);
    expect(quorumLog.countedBy(logThatKnows({ a: 1, b: 4 }), holders)).toEqual(['a']);
    expect(quorumLog.countedBy(logThatKnows({ a: 1, b: 5 }), holders)).toEqual(['a', 'b']);
  });

  test("after losing its storage, it elects no leader while any disk names the lost storage, even a stopped node's", () => {
    /** What is broken when only `a` has the latest entry, `b` has lost its storage, and the disk of `c` ends here. */
    const brokenWith = (lastIndex: number): string[] => {
      const found: string[] = [];
      const disks = new Map([
        ['a', disk([1], 3)],
        ['b', disk([5])],
        ['c', disk([1], lastIndex)],
      ]);
      const quorumLog = new QuorumLog(
        disks,
        (invariant) => found.push(invariant),
        () => ['b'],
      );
      const logged = new LoggedVoters(['a', 'b', 'c']);
      const waiting = { startOf: () => undefined, firstIndex: 1, lastIndex: 0, termAt: () => undefined };
      const stopped = { ...logThatKnows({ b: 4 }), storagesIndex: 2, termAt: () => 1 };
      quorumLog.committed({ by: 'a', index: 3, term: 1, under: [logged.latest] });
      quorumLog.look(
        [{ node: 'd', view: waiting as unknown as ReplicaView, logged }],
        new Map([['c', { node: 'c', view: stopped, logged }]]),
      );
      return found;
    };
    expect(brokenWith(2)).toEqual([]);
    expect(brokenWith(1)).toEqual(['quorum log']);
  });
});

describe('the storage checker', () => {
  test('rejects a forgotten start, and accepts a replaced data directory as it is', () => {
    const world = new World({ seed: 1 });
    const witness = new DurabilityWitness(world, 'a');
    const record = (starts: readonly number[]) => ({
      nodeId: 'a',
      voters: ['a'],
      log: 0,
      starts,
      missing: 0,
    });
    const hardState = { term: 0, vote: null };
    let found = record([]);
    const storage = witness.watch({
      write: (_groupId, _write, done) => done({ ok: true, value: undefined }),
      recover: (_groupId, done) =>
        done({ ok: true, value: { hardState, base: { index: 0, term: 0 }, entries: [], storage: found } }),
    });
    const write: LogWrite = { hardState, base: null, truncateAfter: null, entries: [], storage: record([3]) };
    storage.write(0, write, () => undefined);
    const comesBack = (): string | null => brokenBy(world, () => storage.recover(0, () => undefined));
    found = record([3]);
    expect(comesBack()).toBeNull();
    witness.replaced();
    found = record([2]);
    expect(comesBack()).toBeNull();
    expect([witness.holdsStart(2), witness.holdsStart(3), witness.lastStart]).toEqual([true, false, 3]);
    found = record([]);
    expect(comesBack()).toBe('what is durable survives a restart');
  });
});

describe('the messages between two replicas', () => {
  /** The invariant that is violated when `a` sends this many messages in an instant to each of two peers. */
  const saying = (messages: number): string | null => {
    const world = new World({ seed: 1 });
    const channel = metered(world, 'a', { send: () => undefined, onMessage: () => undefined });
    return brokenBy(world, () => {
      for (let i = 0; i < messages; i++) for (const to of ['b', 'c']) channel.send(to, new Uint8Array(1));
    });
  };

  test('are bounded: an endless loop of rejections and immediate retries is detected', () => {
    expect(saying(600)).toBeNull();
    expect(saying(1100)).toBe('messages are few');
  });
});
