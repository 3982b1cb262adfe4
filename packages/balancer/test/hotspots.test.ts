import { ClusterError } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import type { BalancerConfigInput } from '../src/index.ts';
import { workbench } from './support/bench.ts';

const replicas = {
  replicasOf: (key: string) => (key === 'hot' ? ['a'] : undefined),
  spareReplicasOf: () => ['d'],
};

/** Four nodes that get 100 queries per second round-robin, plus a given rate for a key that only one of them holds. */
function load(hotspots: BalancerConfigInput['hotspots'] = {}) {
  const bench = workbench(['a', 'b', 'c', 'd'], { hotspots, strategy: 'round-robin' }, { replicas });
  const seen = { a: 0, b: 0, c: 0, d: 0, refused: 0 };
  const ask = (): void => {
    try {
      const route = bench.balancer.pick({ key: 'hot', readOnly: true });
      seen[route?.nodeId as 'a']++;
      route?.done({ ok: true });
    } catch (error) {
      if (!ClusterError.is(error) || error.code !== 'BALANCER_KEY_OVERLOADED') throw error;
      seen.refused++;
    }
  };
  const run = (seconds: number, hotQueries: number) => {
    for (let i = 0; i < seconds * 20; i++) {
      bench.clock.advance(50);
      for (let j = 0; j < 5; j++) bench.balancer.pick()?.done({ ok: true });
      for (let j = 0; j < hotQueries / 20; j++) ask();
    }
    return bench.events.map(({ type }) => type);
  };
  return { ...bench, run, seen };
}

describe('a hot spot', () => {
  it('is detected within seconds of a burst, with its key, and clears when the burst ends', () => {
    const { run, events, metrics, balancer } = load();
    expect(run(30, 100)).toEqual([]);
    expect(run(4, 2000)).toEqual(['HotspotDetected', 'HotKeyRelieved']);
    expect(events[0]).toMatchObject({ nodeId: 'a', keys: [{ key: 'hot' }] });
    expect(balancer.hotKeys(1)).toMatchObject([{ key: 'hot' }]);
    expect(metrics.value('hotspots_detected')).toBe(1);
    expect(metrics.value('rebalance_operations')).toBe(1);
    expect(run(60, 0).at(-1)).toBe('HotspotCleared');
    expect(balancer.hotKeys()).toEqual([]);
  });

  it('clears when its node is removed', () => {
    const { run, events, balancer } = load();
    run(5, 2000);
    balancer.setEndpoints(['b', 'c', 'd'].map((nodeId) => ({ nodeId })));
    expect(events.at(-1)).toEqual({ type: 'HotspotCleared', nodeId: 'a' });
  });

  it('is not reported if all nodes are equally busy', () => {
    const bench = workbench(['a', 'b', 'c'], { strategy: 'round-robin' });
    for (let i = 0; i < 20_000; i++) {
      bench.clock.advance(0.2);
      bench.balancer.pick()?.done({ ok: true });
    }
    expect(bench.events).toEqual([]);
  });
});

describe('a hot key', () => {
  it('is never written at a spare replica', () => {
    const { run, balancer } = load();
    run(5, 2000);
    const pick = (readOnly?: boolean) => balancer.pick({ key: 'hot', readOnly, exclude: ['a'] })?.nodeId;
    expect([pick(true), pick(false), pick()]).toEqual(['d', undefined, undefined]);
    expect(balancer.replicasOf('hot')).toEqual(['a']);
  });

  it('is also read from the spare replicas while it is hot, unless that is disabled', () => {
    const shares = [true, false].map((spread) => {
      const { run, seen, events } = load({ spread });
      run(20, 2000);
      expect(events.filter(({ type }) => type === 'HotKeyRelieved')).toHaveLength(spread ? 1 : 0);
      return seen.d / (seen.a + seen.d);
    });
    expect(shares[0]).toBeGreaterThan(0.4);
    expect(shares[1]).toBe(0);
  });

  it('is rate-limited if a limit is configured', () => {
    const { run, seen, events } = load({ keyQueriesMax: 1500, spread: false });
    run(5, 2000);
    seen.a = seen.refused = 0;
    run(4, 2000);
    expect(seen).toMatchObject({ a: 6000, refused: 2000 });
    expect(events.at(-1)).toEqual({ type: 'HotKeyRelieved', key: 'hot', by: 'refusal' });
  });

  it('has identical concurrent requests coalesced', async () => {
    const { run, events, balancer } = load();
    let asked = 0;
    const questions = (text: string) =>
      Promise.all([1, 2, 3].map(() => balancer.coalesce('hot', text, async () => ++asked)));
    expect(await questions('x')).toEqual([1, 2, 3]);
    run(5, 2000);
    expect(await Promise.all([questions('x'), questions('y')])).toEqual([
      [4, 4, 4],
      [5, 5, 5],
    ]);
    // Sequential requests are not coalesced.
    expect(await questions('x')).toEqual([6, 6, 6]);
    expect(events.at(-1)).toEqual({ type: 'HotKeyRelieved', key: 'hot', by: 'coalescing' });
  });
});

it('the same request for two hot keys is not coalesced', async () => {
  const { balancer, clock } = workbench(['a', 'b']);
  for (let i = 0; i < 10_000; i++) {
    clock.advance(0.5);
    balancer.pick({ key: i % 2 === 0 ? 'x' : 'y', candidates: ['a'] })?.done({ ok: true });
  }
  const ask = (key: string) => balancer.coalesce(key, 'how many?', async () => key);
  expect(['x', 'y'].map((key) => balancer.isHotKey(key))).toEqual([true, true]);
  expect(await Promise.all([ask('x'), ask('y')])).toEqual(['x', 'y']);
});

it('many keys cost little, and none is mistaken for a hot key', () => {
  const bench = workbench(['a', 'b'], { strategy: 'round-robin', hotspots: { medianMultiplier: 1 } });
  for (let i = 0; i < 40_000; i++) {
    bench.clock.advance(0.1);
    bench.balancer.pick({ key: `k${i % 3000}` })?.done({ ok: true });
  }
  expect(bench.events.map(({ type }) => type)).toEqual(['HotspotDetected', 'HotspotDetected']);
  expect(bench.balancer.hotKeys().length).toBeLessThanOrEqual(10);
  expect(bench.balancer.hotKeys()[0]?.queriesPerSecond ?? 0).toBeLessThan(500);
});

describe('a node’s demand report', () => {
  const demand = (queriesPerSecond: number, ofKey = 0) => ({
    queriesPerSecond,
    keys: ofKey === 0 ? [] : [{ key: 'hot', queriesPerSecond: ofKey }],
  });

  /** This router sends ten queries per second; the nodes report the demand from all routers. */
  const run = (
    { balancer, clock }: ReturnType<typeof workbench>,
    seconds: number,
    told: readonly (readonly [string, ReturnType<typeof demand>])[],
    candidates?: readonly string[],
  ): void => {
    for (let i = 0; i < seconds * 10; i++) {
      clock.advance(100);
      if (i % 10 === 0) for (const [nodeId, said] of told) balancer.reportDemand(nodeId, said);
      balancer.pick({ key: 'hot', readOnly: true, candidates })?.done({ ok: true });
    }
  };

  it('reveals a hot spot caused by many routers, its key, and its end', () => {
    const bench = workbench(['a', 'b', 'c', 'd', 'gateway'], {}, { replicas });
    const others = ['b', 'c', 'd'].map((nodeId) => [nodeId, demand(100)] as const);
    run(bench, 3, [['a', demand(900, 800)], ...others]);
    expect(bench.events).toEqual([]);
    run(bench, 3, [['a', demand(3000, 2900)], ...others]);
    expect(bench.events).toEqual([
      {
        type: 'HotspotDetected',
        nodeId: 'a',
        queriesPerSecond: 3000,
        keys: [{ key: 'hot', queriesPerSecond: 2900 }],
      },
      { type: 'HotKeyRelieved', key: 'hot', by: 'spread' },
    ]);
    // No more reports arrive.
    run(bench, 8, []);
    expect(bench.events.at(-1)).toEqual({ type: 'HotspotCleared', nodeId: 'a' });
    expect(bench.balancer.isHotKey('hot')).toBe(false);
  });

  it('reveals no hot spot if all serving nodes are equally busy, regardless of other nodes', () => {
    const bench = workbench(['a', 'b', 'c', 'g1', 'g2', 'g3', 'g4']);
    const holders = ['a', 'b', 'c'];
    // Until all have reported, one of them would seem to stand out.
    run(bench, 3, [['a', demand(5000)]], holders);
    run(
      bench,
      5,
      holders.map((nodeId) => [nodeId, demand(5000)]),
      holders,
    );
    expect(bench.events).toEqual([]);
  });

  it('does not change routing', () => {
    const routes = [0, 5000].map((queriesPerSecond) => {
      const bench = workbench(['a', 'b', 'c']);
      const to: (string | undefined)[] = [];
      for (let i = 0; i < 200; i++) {
        bench.clock.advance(50);
        bench.balancer.reportDemand('a', demand(queriesPerSecond));
        const route = bench.balancer.pick();
        to.push(route?.nodeId);
        route?.done({ ok: true, latencyMs: 1 });
      }
      return to;
    });
    expect(routes[1]).toEqual(routes[0]);
  });

  it('is ignored and counted if it is invalid', () => {
    const { balancer, metrics } = workbench(['a']);
    for (const said of [
      demand(Number.NaN),
      demand(-1),
      { queriesPerSecond: 1, keys: 'none' },
      demand(Infinity),
    ])
      balancer.reportDemand('a', said as never);
    balancer.reportDemand('unknown', demand(1));
    expect(metrics.value('balancer_ignored', { what: 'report' })).toBe(5);
  });

  it('reflects the queries that the node has served', () => {
    const { balancer, clock } = workbench(['a']);
    expect(balancer.demand()).toEqual({ queriesPerSecond: 0, keys: [] });
    for (let i = 0; i < 2000; i++) {
      clock.advance(5);
      balancer.countServed(i % 4 === 0 ? undefined : 'k');
    }
    expect(balancer.demand()).toEqual({
      queriesPerSecond: expect.closeTo(200, 0),
      keys: [{ key: 'k', queriesPerSecond: expect.closeTo(150, -1) }],
    });
    clock.advance(120_000);
    expect(balancer.demand()).toEqual({ queriesPerSecond: 0, keys: [] });
  });
});
