import { describe, expect, it } from 'vitest';
import type { BalancerConfigInput, Outcome } from '../src/index.ts';
import { distribution, workbench } from './support/bench.ts';

/** Twelve seconds of round-robin queries to four nodes; `outcome` gives the outcome of a node's n-th query. */
function run(outcome: (nodeId: string, n: number) => Outcome, config: BalancerConfigInput = {}) {
  const bench = workbench(['a', 'b', 'c', 'd'], { strategy: 'round-robin', ...config });
  const counts: Record<string, number> = {};
  for (let i = 0; i < 1200; i++) {
    bench.clock.advance(10);
    const route = bench.balancer.pick();
    // One request is always in flight, as in a pool that is in use.
    const nodeId = route?.nodeId ?? '';
    counts[nodeId] = (counts[nodeId] ?? 0) + 1;
    bench.clock.setTimer(5, () => route?.done(outcome(nodeId, counts[nodeId] as number)));
  }
  return bench.events.filter(({ type }) => type === 'Ejected');
}

const good: Outcome = { ok: true, latencyMs: 10 };
const bad: Outcome = { ok: false, latencyMs: 1 };

describe('an endpoint', () => {
  it('that fails every third query is ejected, even without five consecutive errors', () => {
    const events = run((nodeId, n) => (nodeId === 'b' && n % 3 === 0 ? bad : good));
    expect(events).toEqual([
      { type: 'Ejected', nodeId: 'b', cause: 'errorShare', ejection: 1, ejectionMs: 5000 },
    ]);
  });

  it('that hangs on every fifth query is ejected', () => {
    const events = run((nodeId, n) => (nodeId === 'c' && n % 5 === 0 ? { ok: true, latencyMs: 400 } : good));
    expect(events).toMatchObject([{ nodeId: 'c', cause: 'latency' }]);
  });

  it('is not ejected if all endpoints fail as often, or are as slow', () => {
    expect(run((_nodeId, n) => (n % 3 === 0 ? bad : good))).toEqual([]);
    expect(run((nodeId) => ({ ok: true, latencyMs: nodeId === 'a' ? 60 : 20 }))).toEqual([]);
  });

  it('is not ejected after only a few queries, or if outlier detection is disabled', () => {
    const failing = (nodeId: string, n: number) => (nodeId === 'b' && n % 3 === 0 ? bad : good);
    expect(run((nodeId, n) => failing(nodeId, n > 19 ? 1 : n), { ejection: { intervalMs: 700 } })).toEqual(
      [],
    );
    expect(run(failing, { ejection: { errorShare: 1 } })).toEqual([]);
  });
});

describe('the network path to an endpoint', () => {
  it('affects routing only if it is bad', () => {
    const { balancer } = workbench(['a', 'b', 'c']);
    const even = { a: 300, b: 300, c: 300 };
    balancer.setPaths([
      ['a', 0.82],
      ['b', 0.97],
      ['c', null],
      ['gone', 0.1],
    ]);
    for (const [name, count] of Object.entries(distribution(balancer, 900)))
      expect(Math.abs(count - (even[name as 'a'] ?? 0))).toBeLessThan(80);
    balancer.setPaths([
      ['a', 0.2],
      ['b', Number.NaN],
      ['c', 7],
    ]);
    const { a = 0, b = 0, c = 0 } = distribution(balancer, 900);
    expect(a).toBeLessThan(90);
    expect(Math.min(b, c)).toBeGreaterThan(300);
  });
});
