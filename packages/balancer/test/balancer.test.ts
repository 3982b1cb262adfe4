import * as fc from 'fast-check';
import { ListRecorder, MetricsRegistry, replay, Tracer, unpackPlain } from '@cluster/core';
import { plainEqual } from '@cluster/core/support';
import { describe, expect, it } from 'vitest';
import { parseBalancerConfig, strategyNames } from '../src/config.ts';
import { Balancer, type Route } from '../src/index.ts';
import { BalancerCore } from '../src/core/balancer-core.ts';
import { hedgingOf } from '../src/internal.ts';
import { workbench } from './support/bench.ts';
import { VirtualClock } from '@cluster/sim';

describe('a route', () => {
  it('counts a request as in flight until it is done, and closes only once', () => {
    const { balancer, metrics, pick } = workbench(['a']);
    const route = pick('a');
    expect(balancer.endpoints()[0]?.inFlight).toBe(1);
    expect(metrics.value('endpoint_in_flight', { node: 'a' })).toBe(1);
    route.done({ ok: true });
    route.done({ ok: false });
    expect(balancer.endpoints()[0]).toMatchObject({ inFlight: 0, errorStreak: 0 });
    expect(metrics.value('endpoint_in_flight', { node: 'a' })).toBe(0);
  });

  it('closes with a neutral outcome at the end of its scope', () => {
    const { balancer } = workbench(['a']);
    const use = () => {
      using route = balancer.pick();
      expect(route?.nodeId).toBe('a');
      expect(balancer.endpoints()[0]?.inFlight).toBe(1);
    };
    use();
    expect(balancer.endpoints()[0]).toMatchObject({ inFlight: 0, latencyMs: null, errorStreak: 0 });
  });

  it('expires automatically, is counted, and ignores a late outcome', () => {
    const { balancer, clock, metrics } = workbench(['a', 'b']);
    const first = balancer.pick();
    clock.advance(20_000);
    balancer.pick();
    clock.advance(10_000);
    expect(balancer.endpoints().reduce((sum, { inFlight }) => sum + inFlight, 0)).toBe(1);
    first?.done({ ok: false });
    expect(balancer.endpoints().every(({ errorStreak }) => errorStreak === 0)).toBe(true);
    expect(metrics.value('route_expired', { cause: 'time' })).toBe(1);
    expect(metrics.value('balancer_ignored', { what: 'outcome' })).toBe(1);
    clock.advance(20_000);
    expect(metrics.value('route_expired', { cause: 'time' })).toBe(2);
  });

  it('is closed early when the table is full, oldest first', () => {
    const { balancer, metrics, pick } = workbench(['a', 'b'], { routesMax: 10 });
    pick('a');
    for (let i = 0; i < 10; i++) pick('b');
    expect(balancer.endpoints().map(({ inFlight }) => inFlight)).toEqual([0, 10]);
    expect(metrics.value('route_expired', { cause: 'overflow' })).toBe(1);
  });

  it('to a removed endpoint does not affect a new endpoint with the same name', () => {
    const { balancer, pick } = workbench(['a', 'b']);
    const old = Array.from({ length: 5 }, () => pick('a'));
    balancer.setEndpoints([{ nodeId: 'b' }]);
    balancer.setEndpoints([{ nodeId: 'b' }, { nodeId: 'a' }]);
    for (const route of old) route.done({ ok: false });
    expect(balancer.endpoints()[1]).toMatchObject({
      nodeId: 'a',
      state: 'healthy',
      inFlight: 0,
      errorStreak: 0,
    });
  });
});

describe('invalid input', () => {
  const latencies = [Number.NaN, Infinity, -Infinity, -5, 1e300];

  it.each(latencies)('a latency of %d is ignored', (latencyMs) => {
    const { balancer, clock, pick } = workbench(['a', 'b']);
    const route = pick('a');
    clock.advance(7);
    route.done({ ok: true, latencyMs });
    expect(balancer.endpoints()[0]?.latencyMs).toBeCloseTo(7);
  });

  it('a route closes with a neutral outcome when its outcome is missing or meaningless', () => {
    const { balancer, pick } = workbench(['a']);
    for (const outcome of [undefined, null, {}, { ok: 'yes' }])
      (pick('a').done as (outcome: unknown) => void).call(pick('a'), outcome);
    expect(balancer.endpoints()[0]).toMatchObject({ errorStreak: 0, latencyMs: null });
  });

  it('time that runs backwards is clamped', () => {
    let nowMs = 1000;
    const clock = { nowMs: () => nowMs, setTimer: () => ({ cancel: () => undefined }) };
    const balancer = new Balancer({}, { clock, seed: 1 });
    balancer.setEndpoints([{ nodeId: 'a' }]);
    balancer.pick()?.done({ ok: true });
    for (const backTo of [500, Number.NaN, -Infinity]) {
      const route = balancer.pick();
      nowMs = backTo;
      route?.done({ ok: true });
      expect(balancer.endpoints()[0]).toMatchObject({ inFlight: 0, latencyMs: expect.closeTo(0.01) });
    }
  });

  it('a replica map that throws or returns no array counts as having no replicas', () => {
    const replicasOf = (key: string) => {
      if (key === 'bad') throw new Error('not mine');
      return 'a' as never;
    };
    const { balancer, metrics } = workbench(['a', 'b'], {}, { replicas: { replicasOf } });
    expect(balancer.pick({ key: 'bad' })).not.toBeNull();
    expect(balancer.pick({ key: 'text' })).not.toBeNull();
    expect(metrics.value('balancer_ignored', { what: 'replicas' })).toBe(2);
  });

  it('restrictions that are not arrays are rejected without side effects', () => {
    const { balancer } = workbench(['a']);
    for (const name of ['candidates', 'exclude', 'preferred'])
      expect(() => balancer.pick({ [name]: 'a' })).toThrow(/BALANCER_ARGUMENT_INVALID|must be an array/);
    expect(() => balancer.pick({ sessionId: 5 as never })).toThrow(/must be a string/);
    expect(() => balancer.setStrategy('fastest' as never)).toThrow(/round-robin/);
    expect(() => balancer.setEndpoints('a' as never)).toThrow('setEndpoints(endpoints) must be an array');
    expect(() => balancer.drain(undefined as never)).toThrow('drain(nodeId) must be a non-empty string');
    expect(() => balancer.report('a', 5 as never)).toThrow('report(load) must be a load report');
    expect(() => new Balancer({}, {} as never)).toThrow('Balancer(clock) must be an object with nowMs()');
    expect(balancer.pick()?.nodeId).toBe('a');
  });
});

describe('data locality', () => {
  const replicas = { replicasOf: (key: string) => ({ k: ['b', 'c'], lost: [] })[key] };

  it('routes a key to a node that holds it', () => {
    const { balancer } = workbench(['a', 'b', 'c'], {}, { replicas });
    for (let i = 0; i < 30; i++) expect(['b', 'c']).toContain(balancer.pick({ key: 'k' })?.nodeId);
    expect(balancer.pick({ key: 'k', candidates: ['a', 'c'] })?.nodeId).toBe('c');
    expect(balancer.pick({ key: 'k', candidates: ['a'] })).toBeNull();
    expect(balancer.pick({ key: 'lost' })).toBeNull();
    expect(balancer.pick({ key: 'unheard of' })).not.toBeNull();
  });
});

describe('data locality when every node can serve a query', () => {
  const replicas = { replicasOf: (key: string) => ({ k: ['a'], gone: ['x'] })[key] };
  const preferred = { key: 'k', prefersReplicas: true };

  /**
   * Serves queries for data that only `a` holds by four workers a node, 10 ms each.
   * @returns the share that `a` gets, and the longest time.
   */
  function serve(everyMs: number) {
    const { balancer, clock } = workbench(['a', 'b', 'c'], {}, { replicas });
    const freeAtMs = new Map(['a', 'b', 'c'].map((nodeId) => [nodeId, [0, 0, 0, 0]]));
    let [here, longestMs] = [0, 0];
    for (let i = 0; i < 4000; i++) {
      clock.advance(everyMs);
      const route = balancer.pick(preferred);
      if (route?.nodeId === 'a') here++;
      const workers = freeAtMs.get(route?.nodeId ?? '') as number[];
      const next = workers.indexOf(Math.min(...workers));
      const doneMs = Math.max(clock.nowMs(), workers[next] as number) + 10;
      workers[next] = doneMs;
      longestMs = Math.max(longestMs, doneMs - clock.nowMs());
      clock.setTimer(doneMs - clock.nowMs(), () => route?.done({ ok: true }));
    }
    return { here: here / 4000, longestMs };
  }

  it('the node with the data gets load up to its capacity, and the rest spills over', () => {
    expect(serve(2.9)).toMatchObject({ here: 1 });
    // Twice and four times as much as it can carry.
    for (const everyMs of [1.25, 0.9]) {
      const { here, longestMs } = serve(everyMs);
      expect(here).toBeGreaterThan(0.3);
      expect(here).toBeLessThan((everyMs * 4) / 10 + 0.05);
      expect(longestMs).toBeLessThan(100);
    }
  });

  it('preferred nodes with the data come first, then the other preferred nodes', () => {
    const { balancer } = workbench(['a', 'b', 'c'], {}, { replicas: { replicasOf: () => ['a', 'b'] } });
    const to = (preferred: readonly string[]): string | undefined => {
      using route = balancer.pick({ key: 'k', prefersReplicas: true, preferred });
      return route?.nodeId;
    };
    for (let i = 0; i < 5; i++) expect([to(['b', 'c']), to(['c'])]).toEqual(['b', 'c']);
  });

  it('data locality outranks distance, and only a node with the data counts as a hit', () => {
    const { balancer } = workbench([], { datacenter: 'here' }, { replicas });
    balancer.setEndpoints([
      { nodeId: 'a', datacenter: 'there' },
      { nodeId: 'b', datacenter: 'here' },
    ]);
    const route = balancer.pick(preferred);
    expect(route?.nodeId).toBe('a');
    expect(balancer.totals()).toMatchObject({ locality_hits: 1, cross_dc_queries: 1 });
    expect(balancer.pick({ ...preferred, exclude: ['a'] })?.nodeId).toBe('b');
    expect(balancer.totals()).toMatchObject({ locality_hits: 1, cross_dc_queries: 1 });
  });

  it.each(strategyNames)(
    '%s sends queries elsewhere when the node with the data fails or is not an endpoint',
    (strategy) => {
      const { balancer, fail } = workbench(['a', 'b', 'c'], { strategy }, { replicas });
      for (let i = 0; i < 5; i++) expect(balancer.pick(preferred)?.nodeId).toBe('a');
      expect(balancer.pick({ key: 'gone', prefersReplicas: true })).not.toBeNull();
      fail('a', 5);
      expect(['b', 'c']).toContain(balancer.pick(preferred)?.nodeId);
    },
  );
});

describe('a balancer', () => {
  it('counts data-local and remote routes, in its totals and in the metrics', () => {
    const replicas = { replicasOf: (key: string) => (key === 'far' ? ['b'] : undefined) };
    const { balancer, metrics } = workbench([], { datacenter: 'd1' }, { replicas });
    balancer.setEndpoints([
      { nodeId: 'a', datacenter: 'd1' },
      { nodeId: 'b', datacenter: 'd2' },
    ]);
    // Near, at its data in the other datacenter, far from here without need, and nowhere.
    for (const request of [{}, { key: 'far' }, { exclude: ['a'] }, { candidates: [] }])
      balancer.pick(request)?.done({ ok: true });
    const counted = { queries_routed: 3, locality_hits: 2, cross_dc_queries: 2, routing_failures: 1 };
    expect(balancer.totals()).toMatchObject(counted);
    for (const name of ['locality_hits', 'cross_dc_queries', 'routing_failures'] as const)
      expect(metrics.value(name)).toBe(counted[name]);
  });

  it('counts routes by strategy', () => {
    const { balancer, metrics } = workbench(['a']);
    balancer.pick();
    balancer.setStrategy('round-robin');
    balancer.pick();
    balancer.pick();
    expect(balancer.strategy).toBe('round-robin');
    expect(metrics.value('queries_routed', { strategy: 'adaptive' })).toBe(1);
    expect(metrics.value('queries_routed', { strategy: 'round-robin' })).toBe(2);
  });

  it('rejects invalid endpoints, and keeps its current ones', () => {
    const { balancer } = workbench(['a'], { endpointsMax: 2 });
    const refused = (endpoints: { nodeId: string; weight?: number }[]) => {
      try {
        balancer.setEndpoints(endpoints);
      } catch (error) {
        return (error as { code: string }).code;
      }
      return null;
    };
    for (const weight of [0, -1, Number.NaN, Infinity])
      expect(refused([{ nodeId: 'x', weight }])).toBe('BALANCER_ENDPOINT_INVALID');
    expect(refused([{ nodeId: '' }])).toBe('BALANCER_ENDPOINT_INVALID');
    expect(refused([{ nodeId: 'x' }, { nodeId: 'x' }])).toBe('BALANCER_ENDPOINT_INVALID');
    expect(refused([{ nodeId: 'x' }, { nodeId: 'y' }, { nodeId: 'z' }])).toBe('BALANCER_TOO_MANY_ENDPOINTS');
    expect(balancer.pick()?.nodeId).toBe('a');
  });

  it('names every invalid configuration key', () => {
    expect(() => parseBalancerConfig({ latencyAlpha: 2, ejection: { baseMs: 9000, maxMs: 5000 } })).toThrow(
      /latencyAlpha: .*ejection\.maxMs: must be at least baseMs/s,
    );
    expect(() => parseBalancerConfig({ colour: 'red' } as never)).toThrow(/colour/);
  });

  it('lets a listener call pick, and survives a listener that throws', () => {
    const { balancer, fail, clock } = workbench(['a', 'b', 'c']);
    const picked: (string | undefined)[] = [];
    balancer.onEvent(() => {
      throw new Error('not mine');
    });
    balancer.onEvent(({ type }) => {
      if (type === 'Ejected' || type === 'Probing') picked.push(balancer.pick()?.nodeId);
    });
    fail('a', 5);
    clock.advance(5000);
    expect(picked).toHaveLength(2);
    expect(picked[0]).not.toBe('a');
    expect(picked[1]).toBe('a');
  });

  it('returns no routes after it is stopped, and leaves no timer', () => {
    const { balancer, clock, metrics } = workbench(['a', 'b']);
    const route = balancer.pick();
    void balancer.stop();
    expect(balancer.pick()).toBeNull();
    route?.done({ ok: true });
    clock.advance(60_000);
    expect(metrics.value('route_expired', { cause: 'time' })).toBe(0);
  });

  it('has metrics only for its current endpoints', () => {
    const { balancer, metrics } = workbench([], { endpointsMax: 3 });
    for (let i = 0; i < 50; i++) {
      balancer.setEndpoints([{ nodeId: `n${i}` }]);
      balancer.pick();
    }
    const named = Object.keys(metrics.snapshot()).filter((name) => name.startsWith('endpoint_in_flight'));
    expect(named).toEqual(['endpoint_in_flight{node="n49"}']);
  });
});

describe('a recorded balancer', () => {
  const ids = ['a', 'b', 'c', 'd', 'e'];
  const step = fc.oneof(
    {
      weight: 8,
      arbitrary: fc.record({
        do: fc.constant('pick' as const),
        only: fc.subarray(ids),
        except: fc.subarray(ids),
      }),
    },
    {
      weight: 8,
      arbitrary: fc.record({
        do: fc.constant('done' as const),
        which: fc.nat(20),
        ok: fc.constantFrom(true, false, false, null),
      }),
    },
    fc.record({ do: fc.constant('wait' as const), ms: fc.nat(8000) }),
    fc.record({ do: fc.constant('drain' as const), node: fc.constantFrom(...ids) }),
    fc.record({ do: fc.constant('resume' as const), node: fc.constantFrom(...ids) }),
    fc.record({
      do: fc.constant('report' as const),
      node: fc.constantFrom(...ids),
      load: fc.float({ min: 0, max: 1, noNaN: true }),
    }),
    fc.record({
      do: fc.constant('answered' as const),
      node: fc.constantFrom(...ids),
      ms: fc.constantFrom(1, 1000),
    }),
    fc.record({ do: fc.constant('strategy' as const), strategy: fc.constantFrom(...strategyNames) }),
    fc.record({ do: fc.constant('endpoints' as const), nodes: fc.subarray(ids) }),
  );

  it('replays from any checkpoint to the same picks and the same state', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 120 }), (steps) => {
        const clock = new VirtualClock();
        const recorder = new ListRecorder();
        const config = { routeTtlMs: 4000, routesMax: 16, ejection: { consecutiveErrors: 2, baseMs: 1000 } };
        const tracer = new Tracer({ sink: recorder, checkpointEvery: 16 });
        const balancer = new Balancer(config, { clock, seed: 3, tracer, metrics: new MetricsRegistry() });
        balancer.setEndpoints(ids.map((nodeId) => ({ nodeId })));
        const hedging = hedgingOf(balancer);
        for (let i = 0; i < 20; i++) hedging.observe(1);
        // From now on there are enough samples to classify responses as late.
        expect(hedging.delayMs()).toBeLessThan(1000);
        const routes: Route[] = [];
        const trespassers: string[] = [];
        for (const s of steps) {
          if (s.do === 'pick') {
            const route = balancer.pick({
              ...(s.only.length > 0 ? { candidates: s.only } : {}),
              exclude: s.except,
            });
            if (route !== null) routes.push(route);
            if (route !== null && s.except.includes(route.nodeId)) trespassers.push(route.nodeId);
          } else if (s.do === 'done')
            routes.splice(s.which % Math.max(1, routes.length), 1)[0]?.done({ ok: s.ok });
          else if (s.do === 'wait') clock.advance(s.ms);
          else if (s.do === 'drain') balancer.drain(s.node);
          else if (s.do === 'resume') balancer.resume(s.node);
          else if (s.do === 'report')
            balancer.report(s.node, { utilization: s.load, queueDepth: s.load * 10 });
          else if (s.do === 'answered') hedging.answered(s.node, s.ms);
          else if (s.do === 'strategy') balancer.setStrategy(s.strategy);
          else balancer.setEndpoints(s.nodes.map((nodeId) => ({ nodeId })));
          const open = balancer.endpoints().map(({ inFlight }) => inFlight);
          expect(open.every((count) => count >= 0 && count <= 16)).toBe(true);
        }
        expect(trespassers).toEqual([]);
        const make = () => new BalancerCore(parseBalancerConfig(config), 3);
        const checkpoints = recorder.records.flatMap((record, at) =>
          record.kind === 'checkpoint' ? [at] : [],
        );
        const states = checkpoints.map((at) => {
          const { core, divergence } = replay(recorder.records.slice(at), 'local', 'balancer', make);
          expect(divergence).toBeNull();
          return unpackPlain(core.checkpoint());
        });
        for (const state of states) expect(plainEqual(state, states[0])).toBe(true);
      }),
      { numRuns: 60 },
    );
  });

  it('records the reason of each pick', () => {
    const recorder = new ListRecorder();
    const tracer = new Tracer({ sink: recorder });
    const config = { strategy: 'round-robin', ejection: { consecutiveErrors: 1 } } as const;
    const balancer = new Balancer(config, { clock: new VirtualClock(), seed: 3, tracer });
    balancer.setEndpoints(['a', 'b', 'c'].map((nodeId) => ({ nodeId })));
    const home = balancer.pick({ sessionId: 'ann' })?.nodeId;
    balancer.pick({ sessionId: 'ann', exclude: [home as string] });
    balancer.pick({ sessionId: 'ann' })?.done({ ok: false });
    const moved = balancer.pick({ sessionId: 'ann' })?.nodeId;
    balancer.pick();
    balancer.pick({ candidates: [moved as string] });
    const effects = recorder.records.flatMap((record) => (record.kind === 'step' ? record.effects : []));
    expect(effects.flatMap((effect) => ('because' in effect ? [effect.because] : []))).toEqual([
      'new session, hashed to this endpoint',
      `session is pinned to ${home}, which this request may not use`,
      'session is pinned to this endpoint',
      `session moved from ${home}, which is ejected`,
      `chosen by round-robin among 2 endpoints; ${home} is ejected`,
      `the only eligible endpoint; the request names its candidates; ${home} is ejected`,
    ]);
  });

  it('names the pick as the cause of its outcome', () => {
    const recorder = new ListRecorder();
    const tracer = new Tracer({ sink: recorder });
    const balancer = new Balancer({}, { clock: new VirtualClock(), seed: 3, tracer });
    balancer.setEndpoints([{ nodeId: 'a' }]);
    const [first, second] = [balancer.pick(), balancer.pick()];
    second?.done({ ok: true });
    first?.done({ ok: true });
    const steps = recorder.records.filter((record) => record.kind === 'step');
    expect(steps.map(({ input }) => input.type)).toEqual([
      'SET_ENDPOINTS',
      'PICK',
      'PICK',
      'OUTCOME',
      'OUTCOME',
    ]);
    expect(steps.slice(3).map(({ cause }) => cause)).toEqual([steps[2]?.seq, steps[1]?.seq]);
  });
});

it('hedge() refuses the removed option reuseSignals, and sends nothing', () => {
  const { balancer } = workbench(['a', 'b']);
  const options = { stuckMs: 100, reuseSignals: true };
  expect(() =>
    balancer.hedge(
      () => expect.unreachable(),
      () => null,
      'a',
      undefined,
      options,
    ),
  ).toThrow(
    expect.objectContaining({
      code: 'BALANCER_ARGUMENT_INVALID',
      message: 'In hedge(): reuseSignals was removed: delete it, because every request has its own signal.',
    }),
  );
});
