import { describe, expect, it } from 'vitest';
import { distribution, workbench } from './support/bench.ts';

const nodes = ['a', 'b', 'c'];
const even = { a: 100, b: 100, c: 100 };
const replicas = { replicasOf: () => ['b'] };

describe('an empty key', () => {
  it('is no session', () => {
    const { balancer } = workbench(nodes, { strategy: 'round-robin', affinity: { strict: true } });
    expect(balancer.explain({ sessionId: '' })).toEqual(balancer.explain());
    expect(distribution(balancer, 300, { sessionId: '' })).toEqual(even);
  });

  it('has no preferred replicas', () => {
    const { balancer } = workbench(nodes, { strategy: 'round-robin' }, { replicas });
    expect(distribution(balancer, 300, { key: '', prefersReplicas: true })).toEqual(even);
  });

  it('still reaches the only nodes that store its data', () => {
    const { balancer } = workbench(nodes, { strategy: 'round-robin' }, { replicas });
    expect(distribution(balancer, 300, { key: '' })).toEqual({ b: 300 });
  });

  it('is never hot, so it is not rate-limited', () => {
    const hotspots = { queriesPerSecond: 10, medianMultiplier: 1, keyQueriesMax: 1 };
    const { balancer, clock } = workbench(nodes, { hotspots });
    for (let second = 0; second < 10; second++) {
      distribution(balancer, 1000, { key: '' });
      balancer.countServed('');
      balancer.reportDemand('a', { queriesPerSecond: 5000, keys: [{ key: '', queriesPerSecond: 5000 }] });
      clock.advance(1000);
    }
    expect([balancer.isHotKey(''), balancer.hotKeys(), balancer.demand().keys]).toEqual([false, [], []]);
  });
});
