import { describe, expect, it } from 'vitest';
import { strategyNames } from '../src/config.ts';
import type { BalancerConfigInput, EndpointInput } from '../src/index.ts';
import { distribution, workbench } from './support/bench.ts';

const over = (endpoints: readonly EndpointInput[], config: BalancerConfigInput) => {
  const bench = workbench([], config);
  bench.balancer.setEndpoints(endpoints);
  return bench;
};
const named = (...names: string[]): EndpointInput[] => names.map((nodeId) => ({ nodeId }));

describe.each(strategyNames)('%s', (strategy) => {
  it('returns no route without endpoints', () => {
    expect(over([], { strategy }).balancer.pick()).toBeNull();
  });

  it('respects candidates and exclusions', () => {
    const { balancer } = over(named('a', 'b', 'c', 'd'), { strategy });
    expect(Object.keys(distribution(balancer, 100, { candidates: ['b', 'c', 'b', 'x'] })).sort()).toEqual([
      'b',
      'c',
    ]);
    expect(Object.keys(distribution(balancer, 50, { candidates: ['b', 'c'], exclude: ['b'] }))).toEqual([
      'c',
    ]);
    expect(balancer.pick({ candidates: ['b'], exclude: ['b'] })).toBeNull();
    expect(balancer.pick({ candidates: [] })).toBeNull();
  });

  it('spreads equal load over equal endpoints', () => {
    const { balancer } = over(named('a', 'b', 'c', 'd'), { strategy });
    for (const count of Object.values(distribution(balancer, 4000))) {
      expect(count).toBeGreaterThan(850);
      expect(count).toBeLessThan(1150);
    }
  });

  it('starts at an endpoint that depends on its seed', () => {
    const first = (seed: number): string | undefined => {
      const { balancer } = workbench(['a', 'b', 'c', 'd'], { strategy }, { seed });
      return balancer.pick()?.nodeId;
    };
    const firsts = Array.from({ length: 64 }, (_, seed) => first(seed));
    expect(new Set(firsts).size).toBe(4);
    expect(firsts).toEqual(Array.from({ length: 64 }, (_, seed) => first(seed)));
  });
});

describe('round-robin', () => {
  it('picks every endpoint once before any is picked again', () => {
    const { balancer } = over(named('a', 'b', 'c'), { strategy: 'round-robin' });
    for (let round = 0; round < 10; round++) {
      expect(new Set([0, 1, 2].map(() => balancer.pick()?.nodeId)).size).toBe(3);
    }
  });

  it('stays fair when candidates change from pick to pick', () => {
    const { balancer } = over(named('a', 'b', 'c'), { strategy: 'round-robin' });
    distribution(balancer, 30, { candidates: ['a', 'b'] });
    expect(distribution(balancer, 6)).toEqual({ a: 2, b: 2, c: 2 });
  });
});

describe('weighted-round-robin', () => {
  it('gives each endpoint its exact share in every round, and interleaves the picks', () => {
    const endpoints = [
      { nodeId: 'a', weight: 5 },
      { nodeId: 'b', weight: 1 },
      { nodeId: 'c', weight: 1 },
    ];
    const { balancer } = over(endpoints, { strategy: 'weighted-round-robin' });
    for (let round = 0; round < 20; round++) expect(distribution(balancer, 7)).toEqual({ a: 5, b: 1, c: 1 });
    const turns = Array.from({ length: 7 }, () => balancer.pick()?.nodeId).join('');
    expect(turns).not.toContain('aaaa');
  });

  it('follows a changed weight', () => {
    const { balancer } = over(named('a', 'b'), { strategy: 'weighted-round-robin' });
    balancer.setEndpoints([{ nodeId: 'a', weight: 3 }, { nodeId: 'b' }]);
    expect(distribution(balancer, 400)).toEqual({ a: 300, b: 100 });
  });
});

describe('least-connections', () => {
  it('picks the endpoint with the fewest requests in flight by weight', () => {
    const { balancer, pick } = over([{ nodeId: 'a', weight: 4 }, { nodeId: 'b' }], {
      strategy: 'least-connections',
    });
    expect(Array.from({ length: 3 }, () => balancer.pick()?.nodeId)).toEqual(['a', 'a', 'a']);
    pick('a');
    expect(balancer.pick()?.nodeId).toBe('b');
  });

  it('stops counting a request as soon as its route is closed in any way', () => {
    const { balancer, clock, pick } = over(named('a', 'b'), { strategy: 'least-connections' });
    pick('b');
    expect(balancer.pick()?.nodeId).toBe('a');
    clock.advance(30_000);
    expect(balancer.endpoints().map(({ inFlight }) => inFlight)).toEqual([0, 0]);
  });
});

describe('locality-aware', () => {
  const places: EndpointInput[] = [
    { nodeId: 'rack', datacenter: 'd1', rack: 'r1' },
    { nodeId: 'near', datacenter: 'd1', rack: 'r2' },
    { nodeId: 'far', datacenter: 'd2', rack: 'r1' },
  ];
  const here: BalancerConfigInput = { strategy: 'locality-aware', datacenter: 'd1', rack: 'r1' };

  it('stays in the rack while it has capacity', () => {
    expect(distribution(over(places, here).balancer, 100)).toEqual({ rack: 100 });
  });

  it('spills to the datacenter, then beyond, as endpoints fill up, and returns', () => {
    const { balancer, clock } = over(places, here);
    balancer.report('rack', { utilization: 0.95 });
    expect(distribution(balancer, 20)).toEqual({ near: 20 });
    balancer.report('near', { utilization: 0.9 });
    expect(distribution(balancer, 20)).toEqual({ far: 20 });
    clock.advance(1000);
    expect(distribution(balancer, 20)).toEqual({ rack: 20 });
  });

  it('spills by its own in-flight requests if there are no load reports', () => {
    const { balancer } = over(places, { ...here, spillInFlight: 2 });
    expect(Array.from({ length: 5 }, () => balancer.pick()?.nodeId)).toEqual([
      'rack',
      'rack',
      'near',
      'near',
      'far',
    ]);
  });

  it('picks the shortest queue when no endpoint has capacity', () => {
    const { balancer } = over(places, here);
    for (const { nodeId } of places)
      balancer.report(nodeId, { utilization: 1, queueDepth: nodeId === 'far' ? 1 : 9 });
    expect(balancer.pick()?.nodeId).toBe('far');
  });

  it('leaves the rack when all its endpoints are ejected', () => {
    const { balancer, fail } = over(places, here);
    fail('rack', 5);
    expect(distribution(balancer, 10)).toEqual({ near: 10 });
  });
});

describe('adaptive', () => {
  it('avoids an endpoint with more in-flight requests, a longer queue, more work or higher latency', () => {
    const worse: Record<string, (b: ReturnType<typeof over>) => unknown> = {
      inFlight: ({ pick }) => pick('a'),
      queue: ({ balancer }) => balancer.report('a', { queueDepth: 10 }),
      utilization: ({ balancer }) => balancer.report('a', { utilization: 0.9 }),
      latency: ({ pick }) => pick('a').done({ ok: true, latencyMs: 50 }),
    };
    const chosen = Object.values(worse).map((burden) => {
      const bench = over(named('a', 'b'), { strategy: 'adaptive' });
      for (const node of ['a', 'b'])
        bench.balancer.report(node, { queueDepth: 0, utilization: 0.1, latencyMs: 5 });
      burden(bench);
      return bench.balancer.pick()?.nodeId;
    });
    expect(chosen).toEqual(['b', 'b', 'b', 'b']);
  });

  it('ignores an input whose weight is zero', () => {
    const weights = { connections: 0, latency: 0, distance: 0 };
    const { balancer } = over(named('a', 'b'), { weights });
    balancer.report('a', { queueDepth: 50, utilization: 0.2 });
    balancer.report('b', { queueDepth: 0, utilization: 0.3 });
    expect(distribution(balancer, 20)).toEqual({ a: 20 });
  });

  it('multiplies its own requests by the number of routers', () => {
    const chosen = (routers: number): string | undefined => {
      const { balancer, pick } = over(named('a', 'b'), { routers });
      pick('a');
      balancer.report('b', { queueDepth: 5 });
      balancer.report('a', { queueDepth: 0 });
      return balancer.pick()?.nodeId;
    };
    expect([chosen(1), chosen(20)]).toEqual(['a', 'b']);
  });

  it('leaves the datacenter only when the queue triples the score', () => {
    const chosen = (queueDepth: number): string | undefined => {
      const { balancer } = over(
        [
          { nodeId: 'near', datacenter: 'd1' },
          { nodeId: 'far', datacenter: 'd2' },
        ],
        { datacenter: 'd1' },
      );
      balancer.report('near', { queueDepth });
      balancer.report('far', { queueDepth: 0 });
      return balancer.pick()?.nodeId;
    };
    // (1 + q)^0.9 passes 3 between q = 2 and q = 3.
    expect([chosen(2), chosen(3)]).toEqual(['near', 'far']);
  });

  /** What each node gets when a request arrives every 100 ms, and completes before the next. */
  const idle = ({ balancer, clock }: ReturnType<typeof over>, count: number, latencyMs = usual) => {
    const counts = { a: 0, b: 0, c: 0 };
    for (let i = 0; i < count; i++) {
      const route = balancer.pick();
      const nodeId = route?.nodeId as keyof typeof counts;
      counts[nodeId]++;
      clock.advance(latencyMs(nodeId));
      route?.done({ ok: true });
      clock.advance(100);
    }
    return counts;
  };
  const usual = (nodeId: string): number => ({ a: 5, b: 5.1, c: 5.6 })[nodeId] ?? 5;

  it('spreads low load over all nodes, and gives less to one that is far slower', () => {
    for (const count of Object.values(idle(over(named('a', 'b', 'c'), {}), 300)))
      expect(count).toBeGreaterThan(80);
    const slower = idle(over(named('a', 'b', 'c'), {}), 300, (nodeId) => (nodeId === 'a' ? 40 : 5));
    expect(slower.a).toBeLessThan(15);
    expect(slower.a).toBeGreaterThan(1);
  });

  it.each(['an error', 'a pause of ten seconds'])('does not avoid a node because of %s', (what) => {
    const bench = over(named('a', 'b', 'c'), {});
    idle(bench, 60);
    bench.pick('a').done(what === 'an error' ? { ok: false } : { ok: true, latencyMs: 10_000 });
    expect(idle(bench, 60).a).toBeGreaterThan(2);
  });

  it.each(['a', 'b'])('finds %s when it recovers from a long outage of all endpoints', (recovered) => {
    const bench = over(named('a', 'b'), {});
    const failures = (count: number, up: string): number => {
      let failed = 0;
      for (let i = 0; i < count; i++) {
        const route = bench.balancer.pick();
        if (route?.nodeId !== up) failed++;
        route?.done({ ok: route.nodeId === up, latencyMs: 5 });
        bench.clock.advance(100);
      }
      return failed;
    };
    expect(failures(600, 'none')).toBe(600);
    expect(failures(50, recovered)).toBeLessThan(10);
  });

  it('retries a node within seconds if its first two requests failed', () => {
    const bench = over(named('a', 'b', 'c'), {});
    bench.fail('a', 2);
    expect(idle(bench, 20).a).toBe(0);
    expect(idle(bench, 60).a).toBeGreaterThan(5);
  });

  it('treats an error as a slow response', () => {
    const { balancer, pick } = over(named('a', 'b'), {});
    pick('a').done({ ok: false, latencyMs: 0.1 });
    pick('b').done({ ok: true, latencyMs: 100 });
    expect(balancer.endpoints().map(({ latencyMs }) => latencyMs)).toEqual([
      expect.closeTo(1000),
      expect.closeTo(100),
    ]);
    expect(balancer.pick()?.nodeId).toBe('b');
  });

  it('measures the latency itself if the outcome has none', () => {
    const { balancer, clock, pick } = over(named('a'), {});
    const route = pick('a');
    clock.advance(40);
    route.done({ ok: true });
    expect(balancer.endpoints()[0]?.latencyMs).toBeCloseTo(40);
  });

  it('retries a node that was slow long ago', () => {
    const { balancer, clock, pick } = over(named('a', 'b'), {});
    for (let i = 0; i < 3; i++) pick('a').done({ ok: true, latencyMs: 500 });
    pick('b').done({ ok: true, latencyMs: 5 });
    expect(distribution(balancer, 10)).toEqual({ b: 10 });
    for (let i = 0; i < 60; i++) {
      clock.advance(1000);
      pick('b').done({ ok: true, latencyMs: 5 });
    }
    expect(Array.from({ length: 10 }, () => balancer.pick()?.nodeId)).toContain('a');
  });

  it('ignores a report that is not a number', () => {
    const { balancer, metrics } = over(named('a', 'b'), {});
    for (const bad of [Number.NaN, -1, Infinity])
      balancer.report('a', { queueDepth: bad, utilization: bad, latencyMs: bad });
    balancer.report('a', {});
    balancer.report('nobody', { queueDepth: 1 });
    // Untyped callers may pass null for absent values, as in JSON.
    const absent = { latencyMs: null, load: null } as unknown as { latencyMs: number };
    balancer.pick({ candidates: ['b'] })?.done({ ok: null, ...absent });
    expect(metrics.value('balancer_ignored', { what: 'report' })).toBe(5);
    expect(balancer.endpoints()[0]).toMatchObject({ queueDepth: null, utilization: null, latencyMs: null });
  });
});

describe('a new endpoint', () => {
  const usedAfter = (ms: number, slowStartMs: number): number => {
    const routers = Array.from({ length: 40 }, (_, seed) => workbench(['a', 'b'], { slowStartMs }, { seed }));
    return routers.filter(({ balancer, clock }) => {
      balancer.setEndpoints(named('a', 'b', 'c'));
      clock.advance(ms);
      return 'c' in distribution(balancer, 20);
    }).length;
  };

  it('is adopted by routers gradually, so that it can warm up', () => {
    expect(usedAfter(10, 2000)).toBeLessThan(5);
    expect(usedAfter(1000, 2000)).toBeGreaterThan(10);
    expect(usedAfter(1000, 2000)).toBeLessThan(30);
    expect(usedAfter(2100, 2000)).toBe(40);
    expect(usedAfter(10, 0)).toBe(40);
  });
});

describe('subsetting of a large pool', () => {
  const many = (count: number, datacenterOf: (i: number) => string = () => 'd1'): EndpointInput[] =>
    Array.from({ length: count }, (_, i) => ({ nodeId: `n${i}`, datacenter: datacenterOf(i) }));
  const used = ({ balancer }: ReturnType<typeof over>, picks = 4000): string[] =>
    Object.keys(distribution(balancer, picks));

  it('uses 50 endpoints, or all if there are no more', () => {
    expect(used(over(many(200), {}))).toHaveLength(50);
    expect(used(over(many(50), {}))).toHaveLength(50);
    expect(used(over(many(80), { subsetSize: 80 }))).toHaveLength(80);
  });

  it('uses more as soon as it has more than one request in flight at each', () => {
    const bench = over(many(200), { routers: 1 });
    const open = Array.from({ length: 120 }, () => bench.balancer.pick());
    expect(new Set(open.map((route) => route?.nodeId)).size).toBeGreaterThan(90);
    for (const route of open) route?.done({ ok: true, latencyMs: 1 });
    bench.clock.advance(120_000);
    bench.balancer.pick();
    bench.clock.advance(60_000);
    expect(used(bench)).toHaveLength(50);
  });

  it('picks mostly nearby endpoints, and some remote ones', () => {
    const bench = over(
      many(200, (i) => (i % 2 === 0 ? 'd1' : 'd2')),
      {
        datacenter: 'd1',
        strategy: 'round-robin',
      },
    );
    const near = used(bench).filter((nodeId) => Number(nodeId.slice(1)) % 2 === 0);
    expect(near).toHaveLength(38);
  });

  it('picks no endpoint twice if few are remote', () => {
    const bench = over(
      many(51, (i) => (i < 40 ? 'd1' : 'd2')),
      { datacenter: 'd1', strategy: 'round-robin' },
    );
    expect(used(bench)).toHaveLength(50);
  });
});
