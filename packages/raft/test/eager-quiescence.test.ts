import { describe, expect, it } from 'vitest';
import type { CoreConfig } from '../src/internal.ts';
import { Bench, BenchCluster, log } from './support/bench.ts';
import { snapshotOf } from './support/snapshots.ts';

type Keep = NonNullable<Parameters<BenchCluster['pass']>[1]>;

const eager = { quiesce: true, quiescesEagerly: true };
const without =
  (name: string): Keep =>
  ({ from, to }) =>
    from !== name && to !== name;

/** A quiescent group that `a` leads. */
function settled(
  config: Partial<CoreConfig> = {},
  own: Record<string, Partial<CoreConfig>> = {},
): { group: BenchCluster; leader: Bench } {
  const group = new BenchCluster(['a', 'b', 'c'], { ...eager, ...config }, {}, own);
  const leader = group.elect('a');
  group.pass(600);
  return { group, leader };
}

/** The messages of that time, by type. */
function count(group: BenchCluster, ms: number, keep: Keep = () => true): Record<string, number> {
  const counts: Record<string, number> = {};
  group.pass(ms, (flight) => {
    counts[flight.message.type] = (counts[flight.message.type] ?? 0) + 1;
    return keep(flight);
  });
  return counts;
}

describe('an eager group', () => {
  it('quiesces right after a write, with a request that carries the commit index', () => {
    const { group, leader } = settled();
    leader.propose('x');
    expect(count(group, 900)).toEqual({ append: 2, appendAccepted: 2, rest: 2, rested: 2 });
    expect(group.node('c').core.appliedIndex).toBe(2);
  });

  it('sends no heartbeats between entries', () => {
    const { group, leader } = settled();
    let heartbeats = 0;
    leader.syncs = leader.applies = false;
    for (let write = 0; write < 20; write++) {
      leader.propose('x');
      group.pass(30, ({ message }) => {
        if (message.type === 'append' && message.entries.length === 0) heartbeats++;
        return true;
      });
    }
    expect([heartbeats, leader.core.isQuiescent, leader.core.currentTerm]).toEqual([0, false, 1]);
  });

  it('quiesces after a read, which a majority still confirms', () => {
    const { group, leader } = settled();
    leader.input({ type: 'READ', reads: [{ ref: 1, timeoutMs: 5000 }] });
    expect(count(group, 200, ({ message }) => message.type !== 'confirmed')['rest']).toBeUndefined();
    expect(leader.of('respond')).toEqual([]);
    group.pass(100);
    expect([leader.of('respond').length, leader.core.isQuiescent]).toEqual([1, true]);
  });

  it.each([50, 500])('renews at every full second, with heartbeats of %i ms', (heartbeatMs) => {
    const timeouts = { electionTimeoutMinMs: 5 * heartbeatMs, electionTimeoutMaxMs: 10 * heartbeatMs };
    const { group, leader } = settled({ heartbeatMs, ...timeouts });
    group.pass(2500);
    expect(count(group, 3000)).toEqual({ rest: 6, rested: 6 });
    expect((leader.timers.get('heartbeat') ?? 1) % 1000).toBe(0);
  });

  it('waits for responses that take longer than a heartbeat', () => {
    const { group, leader } = settled();
    const late: Parameters<Keep>[0][] = [];
    leader.propose('x');
    group.pass(
      200,
      (flight) =>
        flight.from === 'a' ||
        (flight.message.type === 'appendAccepted' && late.length === 0) ||
        late.push(flight) < 0,
    );
    expect(leader.core.isQuiescent).toBe(false);
    group.flying.push(...late);
    expect(count(group, 500)['append']).toBeUndefined();
    expect(leader.core.isQuiescent).toBe(true);
  });

  it('quiesces without a silent follower, probes it once a second, and catches it up when it returns', () => {
    const { group, leader } = settled();
    const down = group.node('c');
    group.nodes.delete('c');
    leader.propose('x');
    group.pass(3000);
    expect(count(group, 3000)).toEqual({ append: 3, rest: 3, rested: 3 });
    group.nodes.set('c', down);
    group.pass(1100);
    expect([down.core.appliedIndex, down.core.isQuiescent, leader.core.currentTerm]).toEqual([2, true, 1]);
  });

  it('does not count on a follower that it has quiesced without', () => {
    const { group, leader } = settled();
    group.nodes.delete('c');
    group.pass(3000);
    const ref = leader.change({ b: 'removed' });
    group.pass(100);
    expect([leader.outcomeOf(ref), leader.core.configuration.voters]).toEqual([
      expect.any(String),
      ['a', 'b', 'c'],
    ]);
  });

  it('does not wait for a follower whose connection has broken', () => {
    const { group, leader } = settled();
    group.nodes.delete('c');
    leader.lose('c');
    group.pass(60);
    expect(leader.core.isQuiescent).toBe(true);
  });

  it('keeps its leader while only the link to one follower is broken', () => {
    const { group, leader } = settled();
    group.pass(6000, ({ from, to }) => from === 'b' || to === 'b');
    expect([leader.core.role, leader.core.currentTerm]).toEqual(['leader', 1]);
  });

  it.each<[string, Partial<CoreConfig>, Keep]>([
    ['declines', { quiesce: false }, () => true],
    ['does not know the request', {}, ({ to, message }) => to !== 'c' || message.type !== 'rest'],
  ])('sends heartbeats to a member that %s', (_, c, keep) => {
    const { group, leader } = settled({}, { c });
    group.pass(2000, keep);
    const counts = count(group, 4000, keep);
    expect(counts['append']).toBeGreaterThan(140);
    expect([counts['voteRequest'], leader.core.currentTerm]).toEqual([undefined, 1]);
  });

  it('quiesces with followers that are not eager', () => {
    const { group, leader } = settled({}, { b: { quiescesEagerly: false }, c: { quiescesEagerly: false } });
    leader.propose('x');
    expect(count(group, 900)).toEqual({ append: 2, appendAccepted: 2, rest: 2, rested: 2 });
  });

  it('sends heartbeats for a second after a write while a member does not support keepalives', () => {
    const { group, leader } = settled({}, { c: { quiescesEagerly: false } });
    leader.input({ type: 'LINK_KEEPALIVES', peer: 'c', isSupported: false });
    leader.propose('x');
    const counts = count(group, 950);
    expect([counts['rest'], counts['append']]).toEqual([undefined, 38]);
    group.pass(200);
    expect(leader.core.isQuiescent).toBe(true);
  });

  it.each([
    ['c', false],
    ['b', true],
  ])(
    'with a member c that has no keepalives, and without a link to %s, sends heartbeats: %s',
    (cut, isActive) => {
      const { group, leader } = settled({}, { c: { quiescesEagerly: false } });
      leader.input({ type: 'LINK_KEEPALIVES', peer: 'c', isSupported: false });
      const keep: Keep = ({ from, to }) => ![`a${cut}`, `${cut}a`].includes(from + to);
      group.pass(3000, keep);
      const { append = 0 } = count(group, 3000, keep);
      expect([append > 100, leader.core.role, leader.core.currentTerm]).toEqual([isActive, 'leader', 1]);
    },
  );

  it('keeps its leader when a follower that cannot reach it wakes the other', () => {
    const { group, leader } = settled();
    leader.propose('x');
    group.pass(1);
    group.node('b').propose('y');
    group.pass(3000, ({ from, to }) => from !== 'b' || to !== 'a');
    expect([leader.core.role, leader.core.currentTerm]).toEqual(['leader', 1]);
  });

  it.each<[string, Keep]>([
    ['is not heard', ({ from }) => from !== 'a'],
    ['hears nothing', ({ to }) => to !== 'a'],
  ])('replaces a leader that %s', (_, keep) => {
    const { group } = settled();
    group.pass(2200, keep);
    expect(group.leaders.map(({ name }) => name)).toEqual(['b']);
  });

  it('elects the follower with the whole log, if the other was partitioned before the leader', () => {
    const { group, leader } = settled();
    leader.propose('x');
    group.pass(3000, ({ from, to }) => from === 'c' || to === 'c');
    group.pass(1400, without('a'));
    expect(group.node('c').core.role).toBe('leader');
  });

  it('elects a successor immediately when its leader becomes a learner', () => {
    const { group, leader } = settled();
    leader.change({ a: 'learner' });
    group.pass(10);
    expect(group.leaders.map(({ name }) => name)).toEqual(['b']);
  });

  it('promotes a new replica within a second of its start', () => {
    const { group, leader } = settled();
    leader.change({ d: 'staged' });
    group.pass(3000);
    group.join('d', eager);
    group.pass(1100);
    expect(leader.core.configuration.voters).toContain('d');
  });

  it('loses its leader without a majority', () => {
    const { group, leader } = settled();
    group.pass(1600, without('a'));
    expect(leader.core.role).not.toBe('leader');
  });

  it.each([
    [0, ['b']],
    [1500, []],
  ])('%i ms after a write, silent keepalives elect %j', (idleMs, elected) => {
    const { group, leader } = settled();
    leader.propose('x');
    group.pass(idleMs + 1);
    group.nodes.delete('a');
    group.pass(250);
    for (const node of group.nodes.values()) node.input({ type: 'LINK_SILENT', peer: 'a', silentMs: 250 });
    group.pass(30);
    expect(group.leaders.map(({ name }) => name)).toEqual(elected);
  });

  it('keeps the keepalives of an idle group with slow heartbeats, and so its failover time', () => {
    const timings = { heartbeatMs: 200, electionTimeoutMinMs: 1000, electionTimeoutMaxMs: 1001 };
    const { group, leader } = settled(timings);
    group.pass(2000);
    const untilMs = leader.core.keepalivesUntilMs;
    group.pass(5000);
    expect([leader.core.isQuiescent, leader.core.keepalivesUntilMs - untilMs]).toEqual([true, 5000]);
    group.nodes.delete('a');
    group.pass(1000);
    expect(group.leaders).toEqual([]);
    for (const node of group.nodes.values()) node.input({ type: 'LINK_SILENT', peer: 'a', silentMs: 1000 });
    group.pass(30);
    expect(group.leaders).toHaveLength(1);
  });

  it('replaces a failed leader on a live node after an election timeout', () => {
    const { group, leader } = settled();
    leader.propose('x');
    group.pass(1);
    leader.input({ type: 'FAILED', what: 'storage', reason: 'test' });
    group.pass(300);
    expect(group.leaders.map(({ name }) => name)).toEqual(['b']);
  });
});

describe('an eager leader whose snapshot is for a follower that went down', () => {
  function sending(): { leader: Bench; pass: (ms: number) => number } {
    const snapshot = snapshotOf(3);
    const past = {
      base: { index: 3, term: 1 },
      entries: log(1, 1, 1, 1).slice(3),
      appliedIndex: 3,
      snapshot,
    };
    const leader = new Bench(eager, past);
    leader.input({ type: 'FLUSH_OFFERED', flushes: true });
    leader.becomeLeader();
    leader.accept('c');
    leader.receive('b', { type: 'appendRejected', term: 2, rejected: 4, hintIndex: 0, hintTerm: 0 });
    leader.receive('b', { type: 'snapshotAnswer', term: 2, index: 0, offset: 0, status: 'more' });
    /** @returns the number of messages to `c`. */
    const pass = (ms: number): number => {
      let messages = 0;
      for (let left = ms; left > 0; left -= 10) {
        leader.pass(10);
        const [reads, sends] = [leader.of('readSnapshot'), leader.of('send').filter(({ to }) => to === 'c')];
        leader.clear();
        messages += sends.length;
        for (const read of reads) leader.input({ ...read, type: 'SNAPSHOT_READ', bytes: new Uint8Array(1) });
        for (const { message } of sends)
          if (message.type === 'rest') leader.receive('c', { type: 'rested', term: 2, round: message.round });
          else leader.accept('c');
      }
      return messages;
    };
    pass(3000);
    return { leader, pass };
  }

  it('stays quiescent while it resends a chunk', () => {
    expect(sending().pass(5000)).toBe(5);
  });

  it('releases the snapshot after a minute', () => {
    const { leader, pass } = sending();
    expect(leader.core.sendingTo('b')).not.toBeNull();
    pass(60_000);
    expect(leader.core.sendingTo('b')).toBeNull();
  });
});

describe('an eager group whose members are replaced', () => {
  /** `b` stays down. Five other nodes join in turn, do not support keepalives, go down and are removed. */
  function aged(): { group: BenchCluster; leader: Bench } {
    const { group, leader } = settled();
    const report = (peer: string): void => {
      group.nodes.delete(peer);
      for (const node of group.nodes.values()) {
        node.input({ type: 'LINK_KEEPALIVES', peer, isSupported: false });
        node.lose(peer);
      }
    };
    report('b');
    for (const name of ['d', 'e', 'f', 'g', 'h']) {
      group.join(name, eager);
      leader.change({ [name]: 'learner' });
      group.pass(200);
      report(name);
      leader.change({ [name]: 'removed' });
      group.pass(200);
    }
    return { group, leader };
  }

  it.each(['lost', 'withoutKeepalives'] as const)(
    'keeps members and the last removed node in `%s`',
    (set) => {
      const { group } = aged();
      for (const name of ['a', 'c'])
        expect(group.node(name).core.saved().parts.resting?.eager?.[set]).toEqual(['b', 'h']);
    },
  );

  it('catches up a forgotten node that is added again, and quiesces with it', () => {
    const { group, leader } = aged();
    const returned = group.join('d', eager);
    leader.change({ d: 'learner' });
    group.pass(2000);
    expect([returned.core.appliedIndex, returned.core.isQuiescent, leader.core.isQuiescent]).toEqual([
      leader.core.lastIndex,
      true,
      true,
    ]);
  });
});
