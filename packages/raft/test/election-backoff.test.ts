import { describe, expect, it } from 'vitest';
import type { RoleTimeouts } from '../src/core/role.machine.ts';
import { BenchCluster } from './support/bench.ts';

const stepMs = 10;

/** Runs a group whose writes each take `writeMs`, until it has a leader or a minute has passed. */
function electWithSlowDisks(names: readonly string[], writeMs: number, backsOff = true): BenchCluster {
  const group = new BenchCluster(names, { backsOff });
  for (const node of group.nodes.values()) node.syncs = false;
  let writes: { dueMs: number; complete: () => void }[] = [];
  for (let nowMs = 0; nowMs < 60_000 && group.leaders.length === 0; nowMs += stepMs) {
    for (const node of group.nodes.values()) node.pass(stepMs);
    for (const { dueMs, complete } of writes) if (dueMs <= nowMs) complete();
    writes = writes.filter(({ dueMs }) => dueMs > nowMs);
    group.settle();
    for (const node of group.nodes.values()) {
      for (const { sequence } of node.of('persist'))
        writes.push({ dueMs: nowMs + writeMs, complete: () => node.input({ type: 'PERSISTED', sequence }) });
      node.clear();
    }
  }
  return group;
}

describe.each([1, 3, 5])('%i voters whose writes take longer than an election timeout', (size) => {
  const names = ['a', 'b', 'c', 'd', 'e'].slice(0, size);

  it.each([700, 2000])('elect a leader if each takes %i ms', (writeMs) => {
    expect(electWithSlowDisks(names, writeMs).leaders).toHaveLength(1);
  });

  it('elect none without the backoff', () => {
    expect(electWithSlowDisks(names, 700, false).leaders).toEqual([]);
  });
});

describe('the backoff', () => {
  /** The minimum election timeout of a node that has been in this many terms without a leader. */
  function afterTerms(terms: number) {
    const node = new BenchCluster(['a', 'b', 'c'], { backsOff: true }).node('a');
    for (let term = 1; term <= terms; term++)
      node.receive('b', { type: 'voteRequest', term, pre: false, lastIndex: 0, lastTerm: 0 });
    const timeoutMs = (): number => {
      node.passElectionTimeout();
      return (node.core.saved().role as { context: RoleTimeouts }).context.electionTimeoutMinMs;
    };
    return { node, timeoutMs };
  }

  it('begins with the third term, and ends at five seconds', () => {
    expect([1, 2, 3, 4, 7, 2000].map((terms) => afterTerms(terms).timeoutMs())).toEqual([
      250, 250, 500, 1000, 5000, 5000,
    ]);
  });

  it('ends when a leader is known', () => {
    const { node, timeoutMs } = afterTerms(5);
    expect(timeoutMs()).toBe(2000);
    node.receive('b', { type: 'append', term: 5, prevIndex: 0, prevTerm: 0, commit: 0, entries: [] });
    expect(timeoutMs()).toBe(250);
  });
});
