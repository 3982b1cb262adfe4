/** One test per claim of Ongaro's thesis on log replication, commitment and durability; each title begins with the section. */
import { describe, expect, it } from 'vitest';
import type { Entry } from '../src/index.ts';
import { Bench, BenchCluster, log } from './support/bench.ts';

const append = (
  term: number,
  prevIndex: number,
  prevTerm: number,
  entries: readonly Entry[] = [],
  commit = 0,
) => ({ type: 'append', term, prevIndex, prevTerm, commit, entries }) as const;
/** Entries `from`, `from + 1`, ... of these terms. */
const entries = (from: number, ...terms: number[]): Entry[] =>
  log(...terms).map((entry, i) => ({ ...entry, index: from + i }));

describe('a leader', () => {
  it('3.5: only appends to its log, and never rewrites it', () => {
    const node = new Bench({}, { entries: log(1, 1, 2) });
    node.becomeLeader();
    for (const command of ['x', 'y']) node.propose(command);
    node.receive('b', append(3, 1, 1, entries(2, 3)));
    node.receive('b', { type: 'appendRejected', term: 3, rejected: 3, hintIndex: 0, hintTerm: 0 });
    expect(node.terms).toEqual([1, 1, 2, 3, 3, 3]);
    expect(node.of('persist').every(({ truncateAfter }) => truncateAfter === null)).toBe(true);
  });

  it('3.5: backtracks a term at a time to find where the logs match', () => {
    const leaderLog = log(1, 1, 1, ...Array.from({ length: 50 }, () => 5));
    const followerLog = log(1, 1, 1, ...Array.from({ length: 60 }, (_, i) => (i < 30 ? 2 : 3)));
    const cluster = new BenchCluster(
      ['a', 'b', 'c'],
      {},
      { a: { entries: leaderLog }, b: { entries: followerLog } },
    );
    let probes = 0;
    cluster.elect('a', ({ from, to, message }) => {
      if (from === 'a' && to === 'b' && message.type === 'append') probes++;
      return from !== 'c' && to !== 'c';
    });
    expect(cluster.node('b').terms).toEqual(cluster.node('a').terms);
    expect(probes).toBeLessThanOrEqual(4);
  });

  it('3.5: finds the match as quickly when the follower only lacks entries', () => {
    const long = log(...Array.from({ length: 100 }, (_, i) => 1 + Math.floor(i / 10)));
    const cluster = new BenchCluster(
      ['a', 'b', 'c'],
      {},
      { a: { entries: long }, b: { entries: long.slice(0, 7) } },
    );
    let probes = 0;
    cluster.elect('a', ({ from, to, message }) => {
      if (from === 'a' && to === 'b' && message.type === 'append' && cluster.node('b').core.lastIndex < 101)
        probes++;
      return from !== 'c' && to !== 'c';
    });
    expect(cluster.node('b').terms).toEqual(cluster.node('a').terms);
    expect(probes).toBeLessThanOrEqual(3);
  });

  it('3.5: commits nothing at a follower beyond the known match index', () => {
    const node = new Bench({}, { entries: log(1, 1, 1) });
    node.receive('b', append(2, 1, 1, [], 9));
    expect(node.core.commitIndex).toBe(1);
    node.receive('b', { type: 'commit', term: 2, commit: 9 });
    expect(node.core.commitIndex).toBe(1);
    node.receive('b', append(2, 2, 1, [], 9));
    expect(node.core.commitIndex).toBe(2);
  });

  it('3.6.2: never commits an entry of an older term by counting (figure 3.7)', () => {
    const node = new Bench({ voters: ['a', 'b', 'c', 'd', 'e'] }, { entries: log(1, 2) });
    node.becomeLeader();
    node.accept('b', 2);
    node.accept('c', 2);
    node.accept('d', 2);
    expect(node.core.commitIndex).toBe(0);
    node.accept('b', 3);
    expect(node.core.commitIndex).toBe(0);
    node.accept('c', 3);
    expect(node.core.commitIndex).toBe(3);
  });

  it('3.6.2, 6.4: commits a no-op of its term first, which commits earlier entries', () => {
    const node = new Bench({}, { entries: log(1, 1) });
    node.becomeLeader();
    expect(node.core.log.entryAt(3)).toMatchObject({ kind: 'noop', term: 2 });
    expect(node.core.commitIndex).toBe(0);
    node.accept('b');
    expect(node.core.commitIndex).toBe(3);
    expect(node.applied.flatMap(({ entries: batch }) => batch.map(({ index }) => index))).toEqual([1, 2]);
  });

  it('10.2.1: sends entries to its followers before they are durable locally', () => {
    const node = new Bench();
    node.becomeLeader();
    node.accept('b');
    node.syncs = false;
    node.clear();
    node.propose('x');
    expect(node.effects.map(({ type }) => type)).toEqual(['send', 'persist']);
  });

  it('10.2.1: counts its own entry only once it is durable', () => {
    const node = new Bench();
    node.becomeLeader();
    node.accept('b');
    node.syncs = false;
    node.propose('x');
    expect(node.core.commitIndex).toBe(1);
    node.accept('b');
    expect(node.core.commitIndex).toBe(1);
    node.sync();
    expect(node.core.commitIndex).toBe(2);
  });

  it('10.2.1: ignores a stale flush completion for a truncated entry after it is re-elected', () => {
    const node = new Bench();
    node.becomeLeader();
    node.accept('b');
    node.syncs = false;
    node.propose('x');
    node.propose('y');
    const own = node.of('persist').at(-1)?.sequence ?? 0;
    node.receive('c', append(2, 1, 1, entries(2, 2)));
    node.receive('c', { type: 'timeoutNow', term: 2 });
    // Votes are requested only once the node's own vote and all earlier writes are durable. These votes arrive unrequested, to test
    // the rule in isolation.
    for (const from of ['b', 'c'])
      node.receive(from, { type: 'voteResponse', term: 3, pre: false, granted: true });
    expect([node.core.role, node.terms]).toEqual(['leader', [1, 2, 3]]);
    node.accept('b');
    // The completion reports index 3 as durable, but refers to the `y` of term 1.
    node.input({ type: 'PERSISTED', sequence: own });
    expect([node.core.durableIndex, node.core.commitIndex]).toEqual([1, 1]);
    node.sync();
    expect([node.core.durableIndex, node.core.commitIndex]).toEqual([3, 3]);
  });

  it('10.2.1: commits before its own flush when a majority of other nodes has the entry, but applies after it', () => {
    const node = new Bench();
    node.becomeLeader();
    node.accept('b');
    node.syncs = false;
    node.propose('x');
    node.accept('b');
    node.accept('c');
    expect(node.core.commitIndex).toBe(2);
    expect(node.core.appliedIndex).toBe(1);
    node.sync();
    expect(node.core.appliedIndex).toBe(2);
  });

  it('10.2.1: sends an idle follower the commit index once, within a heartbeat', () => {
    const node = new Bench();
    node.becomeLeader();
    node.accept('b');
    node.accept('c');
    node.propose('x');
    node.clear();
    node.accept('b');
    node.accept('c');
    node.pass(10);
    expect(node.sent('commit', 'b')).toEqual([{ type: 'commit', term: 1, commit: 2 }]);
    node.pass(10);
    expect(node.sent('commit', 'b')).toHaveLength(1);
  });

  it('10.2.1: piggybacks the commit index on the next entries', () => {
    const node = new Bench();
    node.becomeLeader();
    node.accept('b');
    node.accept('c');
    node.propose('x');
    node.accept('b');
    node.clear();
    node.propose('y');
    node.pass(5);
    expect(node.sent('append', 'b')).toMatchObject([{ commit: 2 }]);
    expect(node.sent('commit', 'b')).toEqual([]);
  });

  it('10.2.1: sends no separate commit message while entries keep coming, and one shortly after the last', () => {
    const node = new Bench();
    node.becomeLeader();
    for (let i = 0; i < 10; i++) {
      node.propose('x');
      node.accept('b');
      node.accept('c');
      node.pass(3);
    }
    expect(node.sent('commit')).toEqual([]);
    node.pass(10);
    expect(node.sent('commit', 'b')).toEqual([{ type: 'commit', term: 1, commit: 11 }]);
  });

  it('limits a lagging follower to the commit rate plus a share of its backlog, unless nothing is being committed', () => {
    const node = new Bench({ inflightBytesMax: 1024, appendBytesMax: 256, catchUpMs: 1000 });
    node.becomeLeader();
    node.accept('b');
    node.accept('c');
    const commit = (count: number): void => {
      for (let i = 0; i < count; i++) node.propose('x');
      node.accept('b');
    };
    let seen = 0;
    /** Acknowledges the entries sent to c until no more arrive. @returns their number. */
    const follow = (): number => {
      const appends = node.sent('append', 'c').slice(seen);
      seen += appends.length;
      const last = appends.at(-1);
      if (last === undefined) return 0;
      node.accept('c', last.prevIndex + last.entries.length);
      return appends.reduce((sum, { entries }) => sum + entries.length, 0) + follow();
    };
    commit(200);
    node.pass(60);
    commit(5);
    node.pass(50);
    follow();
    commit(5);
    // 5 entries of 33 bytes are committed per heartbeat; 170 are missing, and a twentieth of those is sent with each.
    node.pass(40);
    const paced = follow();
    expect(paced).toBeGreaterThan(10);
    expect(paced).toBeLessThan(25);
    node.pass(50);
    expect(follow()).toBeGreaterThan(100);
    expect(node.sent('append', 'c').reduce((sum, { entries }) => sum + entries.length, 0)).toBe(
      node.core.lastIndex,
    );
  });

  it('refuses an acknowledgement of entries it does not have', () => {
    const node = new Bench();
    node.becomeLeader();
    node.accept('b', 99);
    expect(node.of('rejected')).toMatchObject([{ reason: 'matchBeyondLog' }]);
    expect(node.core.commitIndex).toBe(0);
  });
});

describe('a follower', () => {
  it('3.5: rejects entries with a hint if the preceding entry is missing or has another term', () => {
    const node = new Bench({}, { entries: log(1, 1, 2, 2, 4) });
    node.receive('b', append(5, 9, 5));
    node.receive('b', append(5, 5, 3));
    node.receive('b', append(5, 4, 1));
    expect(node.sent('appendRejected')).toMatchObject([
      { rejected: 9, hintIndex: 5, hintTerm: 4 },
      { rejected: 5, hintIndex: 4, hintTerm: 2 },
      { rejected: 4, hintIndex: 2, hintTerm: 1 },
    ]);
    expect(node.terms).toEqual([1, 1, 2, 2, 4]);
  });

  it('3.5: replaces a conflicting suffix and keeps the matching prefix', () => {
    const node = new Bench({}, { entries: log(1, 1, 2, 2, 2) });
    node.clear();
    node.receive('b', append(5, 1, 1, entries(2, 1, 2, 5)));
    expect(node.terms).toEqual([1, 1, 2, 5]);
    expect(node.of('persist')).toMatchObject([{ truncateAfter: 3, entries: [{ index: 4, term: 5 }] }]);
    expect(node.sent('appendAccepted')).toMatchObject([{ match: 4 }]);
  });

  it('3.5: a stale, short append truncates nothing', () => {
    const node = new Bench({}, { entries: log(1) });
    node.receive('b', append(2, 1, 1, entries(2, 2, 2, 2)));
    node.clear();
    node.receive('b', append(2, 1, 1, entries(2, 2)));
    node.receive('b', append(2, 0, 0));
    expect(node.terms).toEqual([1, 2, 2, 2]);
    expect(node.of('persist')).toEqual([]);
    expect(node.sent('appendAccepted').map(({ match }) => match)).toEqual([4, 4]);
  });

  it('3.5: duplicated and reordered appends produce the same log', () => {
    const node = new Bench();
    const parts = [
      append(1, 0, 0, entries(1, 1, 1)),
      append(1, 2, 1, entries(3, 1)),
      append(1, 3, 1, entries(4, 1, 1)),
    ];
    for (const i of [2, 0, 1, 1, 0, 2, 2, 0]) node.receive('b', parts[i] as (typeof parts)[number]);
    expect(node.terms).toEqual([1, 1, 1, 1, 1]);
    expect(node.of('persist').flatMap((effect) => effect.entries.map(({ index }) => index))).toEqual([
      1, 2, 3, 4, 5,
    ]);
  });

  it('3.5: its commit index is the lower of the leader’s and the last new entry', () => {
    const node = new Bench({}, { entries: log(1, 1, 1, 1) });
    node.receive('b', append(2, 1, 1, entries(2, 1), 4));
    expect(node.core.commitIndex).toBe(2);
    node.receive('b', append(2, 4, 1, entries(5, 2), 3));
    expect(node.core.commitIndex).toBe(3);
    node.receive('b', append(2, 4, 1, [], 1));
    expect(node.core.commitIndex).toBe(3);
  });

  it('3.6.3: refuses to overwrite committed entries', () => {
    const node = new Bench({}, { entries: log(1, 1), appliedIndex: 2 });
    node.receive('b', append(3, 1, 1, entries(2, 3)));
    expect(node.terms).toEqual([1, 1]);
    expect(node.of('rejected')).toMatchObject([{ reason: 'conflictsWithCommitted' }]);
  });

  it('3.8: acknowledges entries only up to its durable index', () => {
    const node = new Bench();
    node.receive('b', append(1, 0, 0));
    node.syncs = false;
    node.clear();
    node.receive('b', append(1, 0, 0, entries(1, 1, 1)));
    expect(node.of('send')).toEqual([]);
    const [first] = node.of('persist');
    node.receive('b', append(1, 2, 1, entries(3, 1)));
    node.input({ type: 'PERSISTED', sequence: first?.sequence ?? 0 });
    expect(node.sent('appendAccepted').map(({ match }) => match)).toEqual([2]);
    node.sync();
    expect(node.sent('appendAccepted').map(({ match }) => match)).toEqual([2, 3]);
  });

  it('3.8: sends no response in a term that is not durable', () => {
    const node = new Bench({}, { entries: log(1) });
    node.syncs = false;
    node.receive('b', append(4, 1, 1));
    node.receive('b', append(4, 7, 3));
    expect(node.of('persist')).toMatchObject([{ hardState: { term: 4, vote: null } }]);
    expect(node.of('send')).toEqual([]);
    node.sync();
    expect(node.sent('appendAccepted')).toMatchObject([{ match: 1 }]);
    expect(node.sent('appendRejected')).toMatchObject([{ rejected: 7 }]);
  });

  it('3.8: ignores a stale flush completion after truncation', () => {
    const node = new Bench();
    node.receive('b', append(1, 0, 0));
    node.syncs = false;
    node.receive('b', append(2, 0, 0, entries(1, 2)));
    const first = node.of('persist').at(-1)?.sequence ?? 0;
    node.receive('c', append(3, 0, 0, entries(1, 3)));
    node.receive('b', append(4, 0, 0, entries(1, 2)));
    expect(node.terms).toEqual([2]);
    node.clear();
    node.input({ type: 'PERSISTED', sequence: first });
    expect(node.core.durableIndex).toBe(0);
    expect(node.sent('appendAccepted')).toEqual([]);
    node.sync();
    expect(node.sent('appendAccepted')).toMatchObject([{ term: 4, match: 1 }]);
  });

  it('3.8: applies only locally durable entries, even if a majority has committed more', () => {
    const node = new Bench();
    node.receive('b', append(1, 0, 0));
    node.syncs = false;
    node.receive('b', append(1, 0, 0, entries(1, 1), 1));
    expect([node.core.commitIndex, node.core.appliedIndex]).toEqual([1, 0]);
    node.sync();
    expect(node.core.appliedIndex).toBe(1);
  });
});

describe('committed entries', () => {
  it('3.6.3: are never lost or applied out of order across leader changes', () => {
    const names = ['a', 'b', 'c'];
    const cluster = new BenchCluster(names);
    const terms = new Set<number>();
    for (let round = 0; round < 12; round++) {
      const alone = names[round % 3];
      for (let slice = 0; slice < 10; slice++) {
        cluster.pass(100, ({ from, to }) => from !== alone && to !== alone);
        for (const node of cluster.nodes.values()) {
          if (node.core.role !== 'leader') continue;
          terms.add(node.core.currentTerm);
          node.propose(`${round}.${slice}.${node.name}`);
        }
      }
    }
    cluster.pass(2000);
    const applied = names.map((name) =>
      cluster
        .node(name)
        .applied.flatMap((batch) => batch.entries.map(({ index, command }) => `${index} ${String(command)}`)),
    );
    expect(terms.size).toBeGreaterThan(3);
    expect(applied[0]?.length).toBeGreaterThan(60);
    expect(applied[1]).toEqual(applied[0]);
    expect(applied[2]).toEqual(applied[0]);
  });

  it('3.6.3: are all recovered from a majority of disks after a crash', () => {
    const cluster = new BenchCluster(['a', 'b', 'c']);
    const leader = cluster.elect('a');
    for (let i = 0; i < 20; i++) leader.propose(String(i));
    cluster.settle(({ to }) => to !== 'c');
    expect(leader.core.commitIndex).toBe(21);
    const kept = (name: string) => {
      const { core } = cluster.node(name);
      const all = Array.from({ length: core.lastIndex }, (_, i) => core.log.entryAt(i + 1) as Entry);
      return { hardState: { term: core.currentTerm, vote: core.votedFor }, entries: all };
    };
    const again = new BenchCluster(['a', 'b', 'c'], {}, { b: kept('b'), c: kept('c') });
    const withoutA = ({ from, to }: { from: string; to: string }): boolean => from !== 'a' && to !== 'a';
    again.elect('b', withoutA).pass(5);
    again.settle(withoutA);
    expect(again.node('c').core.commitIndex).toBe(22);
    expect(again.node('c').applied.flatMap((batch) => batch.entries)).toHaveLength(20);
  });
});

describe('limits', () => {
  it('10.2: uncommitted entries are capped: a proposal above the cap is rejected, and accepted later', () => {
    const node = new Bench({ uncommittedBytesMax: 5000 });
    node.becomeLeader();
    node.accept('b');
    node.clear();
    for (let i = 0; i < 8; i++) node.propose('x'.repeat(1000));
    expect(node.of('respond').map(({ answer }) => answer.status)).toEqual(['busy', 'busy', 'busy', 'busy']);
    node.accept('b');
    node.clear();
    node.propose('x');
    expect(node.of('respond')).toEqual([]);
  });

  it('10.2: pending proposals are capped', () => {
    const node = new Bench({ pendingProposalsMax: 3 });
    for (let i = 0; i < 5; i++) node.propose('x');
    expect(node.of('respond').map(({ ref, answer }) => [ref, answer.status])).toEqual([
      [4, 'tooManyPending'],
      [5, 'tooManyPending'],
    ]);
  });
});
