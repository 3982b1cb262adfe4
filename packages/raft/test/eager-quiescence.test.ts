import { describe, expect, it } from 'vitest';
import type { CoreConfig } from '../src/index.ts';
import { type Bench, BenchCluster } from './support/bench.ts';

type Keep = NonNullable<Parameters<BenchCluster['pass']>[1]>;

const eager = { rests: true, quiescesEagerly: true };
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
    const ref = leader.change({ b: 'none' });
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
    ['declines', { rests: false }, () => true],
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

  it('replaces a failed leader on a live node after an election timeout', () => {
    const { group, leader } = settled();
    leader.propose('x');
    group.pass(1);
    leader.input({ type: 'FAILED', what: 'storage', reason: 'test' });
    group.pass(300);
    expect(group.leaders.map(({ name }) => name)).toEqual(['b']);
  });
});
