// The world `balancer-failover` sweeps strategies, affinity and the share of dead endpoints. These are the situations that it lacks.
import { describe, expect, it } from 'vitest';
import { strategyNames } from '../src/config.ts';
import type { BalancerConfigInput } from '../src/index.ts';
import { distribution, type Workbench, workbench } from './support/bench.ts';

const named = (prefix: string, length: number): string[] => Array.from({ length }, (_, i) => `${prefix}${i}`);
const isFar = (nodeId: string): boolean => nodeId.startsWith('far');

function datacenters(near: number, far: number, config: BalancerConfigInput): Workbench {
  const bench = workbench([], { datacenter: 'eu', ...config });
  const names = [...named('near', near), ...named('far', far)];
  bench.balancer.setEndpoints(names.map((nodeId) => ({ nodeId, datacenter: isFar(nodeId) ? 'us' : 'eu' })));
  return bench;
}

/** Runs a request every 10 ms. */
async function send(
  { balancer, clock }: Workbench,
  count: number,
  works: (nodeId: string) => boolean,
  sessionId?: string,
): Promise<{ readonly failed: number; readonly tried: readonly string[] }> {
  const tried: string[] = [];
  const refused = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' });
  let failed = 0;
  for (let i = 0; i < count; i++) {
    await balancer
      .run(
        ({ nodeId }) => {
          tried.push(nodeId);
          if (!works(nodeId)) throw refused;
        },
        { sessionId },
      )
      .catch(() => failed++);
    clock.advance(10);
  }
  return { failed, tried };
}

describe.each(strategyNames)('with %s', (strategy) => {
  it.each([
    [6, 3, 0.5],
    [8, 2, 0.5],
    [5, 5, 0.2],
  ])(
    'run fails over from %i dead endpoints to %i remote ones at a cap of %f',
    async (near, far, ejectedRatioMax) => {
      const bench = datacenters(near, far, { strategy, ejection: { ejectedRatioMax } });
      const { failed, tried } = await send(bench, 150, isFar);
      // A request fails only if both of its retries find an endpoint that has not failed yet.
      expect(failed).toBeLessThanOrEqual(near / 2);
      // Five errors each, and up to three probes.
      expect(tried.filter((nodeId) => !isFar(nodeId)).length).toBeLessThanOrEqual(near * 8);
    },
  );

  it('a session settles on the only live endpoint', async () => {
    const bench = datacenters(9, 1, { strategy });
    await send(bench, 60, isFar, 'ann');
    expect((await send(bench, 20, isFar, 'ann')).tried).toEqual(Array(20).fill('far0'));
  });

  it('sessions return to their endpoints after a failover, and new ones do not pile up', () => {
    const { balancer, clock, events, fail, succeed } = workbench(['a', 'b', 'c', 'd'], { strategy });
    const homes = (prefix: string, dead: readonly string[] = []): string[] =>
      named(prefix, 60).map((sessionId) => {
        const route = balancer.pick({ sessionId });
        route?.done({ ok: !dead.includes(route.nodeId) });
        return route?.nodeId ?? '';
      });
    const before = homes('old');
    for (const nodeId of ['a', 'b', 'c']) fail(nodeId, 5);
    expect(homes('old', ['c']).filter((nodeId) => nodeId === 'd').length).toBeGreaterThan(55);
    homes('new', ['c']);
    expect(events.filter((event) => event.type === 'SessionMoved' && event.nodeId === 'c')).toEqual([]);
    clock.advance(30_000);
    for (const nodeId of ['a', 'b']) succeed(nodeId);
    // The sessions alone must find out that `c` has recovered.
    homes('old');
    expect(homes('old').filter((_, i) => before[i] === 'c')).toEqual(before.filter((home) => home === 'c'));
    expect(homes('new').filter((nodeId) => nodeId === 'c').length).toBeGreaterThan(8);
  });

  it('a total outage is spread evenly, and ends with the first endpoint that recovers', async () => {
    const bench = datacenters(1, 3, { strategy });
    for (const { nodeId } of bench.balancer.endpoints()) bench.fail(nodeId, 20);
    const counts: Record<string, number> = {};
    for (let i = 0; i < 40; i++) {
      const route = bench.balancer.pick({ preferred: ['near0'] });
      counts[route?.nodeId ?? ''] = (counts[route?.nodeId ?? ''] ?? 0) + 1;
      route?.done({ ok: false });
    }
    expect(counts).toEqual({ near0: 10, far0: 10, far1: 10, far2: 10 });
    expect(bench.state('far0')).toBe('ejected');
    expect((await send(bench, 50, (nodeId) => nodeId === 'far0')).failed).toBeLessThanOrEqual(1);
  });
});

describe('at the ejection cap', () => {
  /** `a` and `b` are ejected. */
  function atCap(config: BalancerConfigInput = {}): Workbench {
    const bench = workbench(['a', 'b', 'c', 'd', 'e'], { strategy: 'round-robin', ...config });
    for (const nodeId of ['a', 'b']) bench.fail(nodeId, 5);
    return bench;
  }
  const inService = { candidates: ['c', 'd', 'e'] };

  it('a failing endpoint is probed after the ejection time, by one first attempt', () => {
    const { balancer, clock, fail } = atCap();
    fail('c', 5);
    clock.advance(5000);
    fail('d', 1);
    expect(balancer.pick({ exclude: ['d'] })?.nodeId).toBe('e');
    // That error has had its retry, so this is a standing exclusion.
    expect(balancer.pick({ ...inService, exclude: ['d'] })).toMatchObject({ nodeId: 'c', reason: 'probe' });
    expect(distribution(balancer, 100, inService)).toEqual({ d: 50, e: 50 });
  });

  it('a stream restores a failing endpoint', () => {
    const { balancer, clock, fail } = atCap();
    fail('c', 5);
    clock.advance(5000);
    balancer.pick(inService)?.streaming();
    clock.advance(1000);
    expect(distribution(balancer, 30, inService)).toEqual({ c: 10, d: 10, e: 10 });
  });

  it('sessions stay where they are after a burst of bad requests', () => {
    const { balancer, fail, succeed } = atCap();
    const homes = (): unknown[] => named('s', 30).map((sessionId) => balancer.pick({ sessionId })?.nodeId);
    const before = homes();
    for (const nodeId of inService.candidates) fail(nodeId, nodeId === 'c' ? 5 : 20);
    succeed('c');
    expect(homes()).toEqual(before);
  });

  it('a session probes its own endpoint, even if it would hash to another', () => {
    const { balancer, clock, fail } = atCap();
    const sessionId = named('s', 30).find((id) => balancer.explain({ sessionId: id })?.nodeId === 'd');
    balancer.pick({ sessionId, candidates: ['c'] })?.done({ ok: true });
    fail('c', 5);
    expect(balancer.pick({ sessionId })?.nodeId).toBe('d');
    clock.advance(5000);
    expect(balancer.pick({ sessionId, ...inService })).toMatchObject({ nodeId: 'c', reason: 'probe' });
  });

  it('a failing endpoint keeps its traffic if that would overload the others', () => {
    const { balancer, fail } = atCap();
    for (const nodeId of inService.candidates) balancer.report(nodeId, { utilization: 0.8 });
    fail('c', 5);
    expect(distribution(balancer, 3)).toEqual({ c: 1, d: 1, e: 1 });
  });

  it('an outlier by error rate is skipped for the ejection time', () => {
    const { balancer, clock, fail, succeed } = atCap();
    for (let i = 0; i < 20; i++) {
      fail('c', 1);
      for (const nodeId of inService.candidates) succeed(nodeId);
    }
    clock.advance(10_000);
    succeed('c');
    expect(distribution(balancer, 30, inService)).toEqual({ d: 15, e: 15 });
    clock.advance(5000);
    expect(distribution(balancer, 31, inService)).toEqual({ c: 11, d: 10, e: 10 });
  });

  it('failing endpoints leave the subset', async () => {
    const bench = datacenters(14, 6, { strategy: 'round-robin', subsetSize: 4 });
    await send(bench, 100, isFar);
    const { failed, tried } = await send(bench, 40, isFar);
    expect([failed, new Set(tried.filter(isFar)).size]).toEqual([0, 4]);
  });
});

describe('locality-aware, when a location fails most requests without an error streak', () => {
  const config = { strategy: 'locality-aware', datacenter: 'eu' } as const;

  /** Four of five requests fail, so the endpoint is neither ejected nor marked as failing. */
  function degrade({ fail, succeed }: Workbench, nodeId: string): void {
    for (let i = 0; i < 10; i++) {
      fail(nodeId, 4);
      succeed(nodeId);
    }
  }

  /** The endpoints of concurrent requests. */
  function concurrent({ balancer }: Workbench, count: number): (string | undefined)[] {
    const routes = Array.from({ length: count }, () => balancer.pick());
    for (const route of routes) route?.done({ ok: null });
    return routes.map((route) => route?.nodeId).toSorted((a = '', b = '') => a.localeCompare(b));
  }

  it.each([
    ['fail as often', ['near0', 'far0', 'far1']],
    ['have had no requests', ['near0']],
  ])('the last local endpoint shares the traffic with remote ones that %s', (_, degraded) => {
    const bench = datacenters(3, 2, config);
    for (const nodeId of ['near1', 'near2']) bench.fail(nodeId, 5);
    for (const nodeId of degraded) degrade(bench, nodeId);
    expect(concurrent(bench, 3)).toEqual(['far0', 'far1', 'near0']);
  });

  it('the traffic returns when it recovers', () => {
    const bench = datacenters(1, 2, config);
    degrade(bench, 'near0');
    distribution(bench.balancer, 60);
    expect(distribution(bench.balancer, 30)).toEqual({ near0: 30 });
  });

  it('the traffic stays local if one local endpoint works, or if the remote ones are full', () => {
    const bench = datacenters(2, 1, config);
    degrade(bench, 'near0');
    expect(concurrent(bench, 4)).not.toContain('far0');
    degrade(bench, 'near1');
    bench.balancer.report('far0', { utilization: 1 });
    expect(concurrent(bench, 4)).not.toContain('far0');
  });

  it('a rack shares with its datacenter only', () => {
    const bench = workbench([], { ...config, rack: 'r1' });
    bench.balancer.setEndpoints([
      { nodeId: 'rack', datacenter: 'eu', rack: 'r1' },
      { nodeId: 'near', datacenter: 'eu', rack: 'r2' },
      { nodeId: 'far', datacenter: 'us' },
    ]);
    degrade(bench, 'rack');
    expect(concurrent(bench, 4)).toEqual(['near', 'near', 'rack', 'rack']);
  });
});
