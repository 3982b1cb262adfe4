import { describe, expect, it } from 'vitest';
import { AffinityTable } from '../src/affinity.ts';
import { workbench } from './support/bench.ts';

const hourMs = 3_600_000;

describe('a session', () => {
  const at = ({ balancer }: ReturnType<typeof workbench>, sessionId: string): string | undefined => {
    using route = balancer.pick({ sessionId });
    return route?.nodeId;
  };

  it('keeps its node for an hour after its last use', () => {
    const bench = workbench(['a', 'b', 'c', 'd']);
    const sessions = Array.from({ length: 40 }, (_, i) => `s${i}`);
    const nodes = sessions.map((session) => at(bench, session));
    expect(new Set(nodes).size).toBe(4);
    // Some would go there if they were new.
    bench.balancer.setEndpoints(['a', 'b', 'c', 'd', 'e'].map((nodeId) => ({ nodeId })));
    for (let i = 0; i < 5; i++) {
      bench.clock.advance(hourMs - 1000);
      expect(sessions.map((session) => at(bench, session))).toEqual(nodes);
    }
    bench.clock.advance(hourMs + 2000);
    expect(sessions.map((session) => at(bench, session))).toContain('e');
    expect(bench.metrics.value('rebalance_operations')).toBe(0);
  });

  it('maps to the same node at every router, and sessions are spread evenly', () => {
    const names = Array.from({ length: 10 }, (_, i) => `n${i}`);
    const [one, other] = [workbench(names), workbench(names.toReversed(), {}, { seed: 8 })];
    const sessions = Array.from({ length: 2000 }, (_, i) => `s${i}`);
    const nodes = sessions.map((session) => at(one, session));
    expect(sessions.map((session) => at(other, session))).toEqual(nodes);
    for (const name of names) {
      const count = nodes.filter((node) => node === name).length;
      expect(count).toBeGreaterThan(150);
      expect(count).toBeLessThan(250);
    }
  });

  it('stays while its node drains, and moves when the node is removed, which is counted', () => {
    const bench = workbench(['a', 'b']);
    const [home = '', other = ''] = at(bench, 's') === 'a' ? ['a', 'b'] : ['b', 'a'];
    bench.balancer.drain(home);
    expect(at(bench, 's')).toBe(home);
    expect(at(bench, 'new')).toBe(other);
    bench.balancer.setEndpoints([{ nodeId: other }]);
    expect(at(bench, 's')).toBe(other);
    expect(bench.metrics.value('rebalance_operations')).toBe(1);
    expect(bench.events.at(-1)).toEqual({ type: 'SessionMoved', nodeId: home, sessionId: 's', to: other });
  });

  it('moves when its node is ejected, unless affinity is strict', () => {
    const stays = [false, true].map((strict) => {
      const bench = workbench(['a', 'b', 'c'], { affinity: { strict } });
      const home = at(bench, 's') as string;
      bench.fail(home, 5);
      return at(bench, 's') === home;
    });
    expect(stays).toEqual([false, true]);
  });

  it('never moves under strict affinity until its node is removed', () => {
    const bench = workbench(['a', 'b'], { affinity: { strict: true } });
    const home = at(bench, 's') as string;
    expect(bench.balancer.pick({ sessionId: 's', exclude: [home] })).toBeNull();
    const other = home === 'a' ? 'b' : 'a';
    bench.balancer.setEndpoints([{ nodeId: other }]);
    expect(at(bench, 's')).toBe(other);
  });

  it('is not moved by one query that is retried elsewhere', () => {
    const bench = workbench(['a', 'b', 'c']);
    const home = at(bench, 's') as string;
    expect(bench.balancer.pick({ sessionId: 's', exclude: [home] })?.nodeId).not.toBe(home);
    expect(at(bench, 's')).toBe(home);
  });
});

describe('the session table', () => {
  it('is bounded, and evicts idle sessions to make room', () => {
    const table = new AffinityTable(hourMs, 5000);
    const sessions = Array.from({ length: 5000 }, (_, i) => `s${i}`);
    const assigned = sessions.map((session, i) => table.assign(session, `n${i % 7}`, 0));
    expect(new Set(assigned)).toEqual(new Set([true]));
    expect(table.assign('one more', 'n1', 1000)).toBe(false);
    const nodes = sessions.map((session, i) => table.nodeOf(session, i % 2 === 0 ? hourMs : 1000));
    expect(nodes).toEqual(sessions.map((_, i) => `n${i % 7}`));
    expect(table.assign('one more', 'n1', hourMs + 2000)).toBe(true);
    expect(table.size).toBe(2501);
    expect(table.nodeOf('s2', hourMs + 2000)).toBe('n2');
    expect(table.nodeOf('s1', hourMs + 2000)).toBeUndefined();
  });

  it('uses at most 30 bytes per session when it is large', () => {
    const table = new AffinityTable(hourMs, 1_000_000);
    for (let i = 0; i < 140_000; i++) table.assign(`s${i}`, 'n', 0);
    expect(table.size).toBe(140_000);
    expect(table.bytes / table.size).toBeLessThan(30);
  });
});
