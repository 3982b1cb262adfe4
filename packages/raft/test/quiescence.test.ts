import { describe, expect, it, vi } from 'vitest';
import { Bench, BenchCluster } from './support/bench.ts';

const names = ['a', 'b', 'c'];

/** Heartbeats that `a` sends within a second. */
function heartbeats(group: BenchCluster): number {
  let count = 0;
  group.pass(1000, ({ from, message }) => {
    if (from === 'a' && message.type === 'append') count++;
    return true;
  });
  return count;
}

describe('an idle group', () => {
  it('sends no heartbeats, and keeps its leader', () => {
    const group = new BenchCluster(names, { quiesce: true });
    const leader = group.elect('a');
    group.pass(2000);
    expect(heartbeats(group)).toBe(0);
    group.pass(10_000);
    expect([leader.core.role, leader.core.currentTerm]).toEqual(['leader', 1]);
  });

  it('has one timer at its leader', () => {
    const group = new BenchCluster(names, { quiesce: true });
    const leader = group.elect('a');
    group.pass(2400);
    expect([...leader.timers.keys()]).toEqual(['heartbeat']);
  });

  it('renews quiescence at a fixed interval, and wakes its leader only for that', () => {
    const group = new BenchCluster(names, { quiesce: true });
    const leader = group.elect('a');
    group.pass(3000);
    const inputs = vi.spyOn(leader.core, 'handle');
    group.pass(21_000);
    const timersMs = inputs.mock.calls.filter(([{ type }]) => type === 'TIMER').map(([, nowMs]) => nowMs);
    expect(new Set(timersMs.slice(1).map((ms, at) => ms - (timersMs[at] as number)))).toEqual(
      new Set([1050]),
    );
  });

  it('transfers leadership', () => {
    const group = new BenchCluster(names, { quiesce: true });
    const leader = group.elect('a');
    group.pass(2400);
    leader.input({ type: 'TRANSFER', ref: 1, to: 'c', timeoutMs: 1000 });
    group.settle();
    expect(group.leaders.map(({ name }) => name)).toEqual(['c']);
  });

  it('quiesces only if every member supports it: one that does not gets all heartbeats', () => {
    const group = new BenchCluster(names, { quiesce: true }, {}, { c: { quiesce: false } });
    group.elect('a');
    group.pass(2000);
    expect(heartbeats(group)).toBe(2 * 20);
    expect(group.node('c').core.leaderId).toBe('a');
  });

  it.each(names)('wakes up immediately and permanently when %s has to stay active', (name) => {
    const group = new BenchCluster(names, { quiesce: true });
    group.elect('a');
    group.pass(2400);
    group.node(name).input({ type: 'STAY_AWAKE' });
    group.settle();
    expect(heartbeats(group)).toBe(2 * 20);
    group.pass(10_000);
    expect(heartbeats(group)).toBe(2 * 20);
  });

  it.each<[string, (leader: Bench) => void]>([
    ['its timers fire', (leader) => leader.pass(0)],
    ['somebody writes', (leader) => void leader.propose('x')],
  ])('does not assume a majority when its process was suspended, and %s', (_, goOn) => {
    const group = new BenchCluster(names, { quiesce: true });
    const leader = group.elect('a');
    group.pass(2400);
    leader.nowMs += 5000;
    goOn(leader);
    const heardMs = leader.core.contacts(leader.nowMs).majorityHeardMs ?? -Infinity;
    expect(leader.nowMs - heardMs).toBeGreaterThan(3900);
  });

  it('leaves quiescence when its leader was suspended between a request and the responses', () => {
    const group = new BenchCluster(names, { quiesce: true });
    const leader = group.elect('a');
    group.pass(2400);
    leader.clear();
    leader.pass((leader.timers.get('heartbeat') ?? 0) - leader.nowMs);
    const requests = leader.sent('rest');
    expect(requests).toHaveLength(2);
    leader.nowMs += 600;
    for (const from of ['b', 'c'])
      leader.receive(from, { type: 'rested', term: 1, round: requests[0]?.round ?? 0 });
    leader.pass(1);
    expect(leader.sent('append')).toHaveLength(2);
  });

  it('gives a waking leader time to hear from a majority', () => {
    const group = new BenchCluster(names, { quiesce: true });
    const leader = group.elect('a');
    group.pass(2400);
    // Just before the leader would have renewed quiescence. The responses take a while.
    leader.propose('x');
    group.pass(260, ({ to }) => to !== 'a');
    group.pass(10);
    expect([leader.core.role, leader.core.currentTerm]).toEqual(['leader', 1]);
  });

  it('does not keep a leader that gets no responses', () => {
    const group = new BenchCluster(names, { quiesce: true });
    const leader = group.elect('a');
    group.pass(2000);
    group.pass(2000, ({ from, to }) => from !== 'a' && to !== 'a');
    expect(leader.core.role).not.toBe('leader');
    expect(group.leaders).toHaveLength(1);
  });

  it('wakes up when its leader loses the connection to a member, but not to a non-member', () => {
    const group = new BenchCluster(names, { quiesce: true });
    const leader = group.elect('a');
    group.pass(2400);
    leader.lose('client/web');
    expect(heartbeats(group)).toBe(0);
    leader.lose('c');
    expect(heartbeats(group)).toBe(2 * 20);
  });

  it('campaigns immediately after a broken connection', () => {
    const group = new BenchCluster(names, { quiesce: true });
    group.elect('a');
    group.pass(2000);
    group.nodes.delete('a');
    for (const node of group.nodes.values()) node.lose('a');
    group.pass(20);
    expect(group.leaders.map(({ name }) => name)).toEqual(['b']);
  });
});

it('a node rejects a quiescent period longer than any leader would request', () => {
  const node = new Bench({ quiesce: true });
  node.receive('b', { type: 'rest', term: 1, round: 1, commit: 0, forMs: 60_000 });
  node.pass(600);
  expect(node.sent('rested')).toEqual([]);
  expect(node.core.role).toBe('preCandidate');
});
