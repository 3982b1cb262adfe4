import { ListRecorder, replay, Tracer } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import { strategyNames } from '../src/config.ts';
import { BalancerCore } from '../src/core/balancer-core.ts';
import type { PickRequest, Route } from '../src/index.ts';
import { distribution, type Workbench, workbench } from './support/bench.ts';

const critical = { priority: 'Critical' } as const;
const nodes = ['a', 'b', 'c'];

/** `a` was ejected, and awaits its probe. */
function halfOpen(bench: Workbench = workbench(nodes)): Workbench {
  bench.fail('a', 5);
  bench.clock.advance(5000);
  expect(bench.state('a')).toBe('probing');
  return bench;
}

/** `b` is ejected for long, so the cap keeps `a` in service as failing. Its probe is due. */
function failing(): Workbench {
  const bench = workbench(nodes);
  bench.balancer.drain('b');
  bench.balancer.resume('b');
  bench.fail('a', 5);
  expect(bench.events.at(-1)).toEqual({ type: 'EjectionRefused', nodeId: 'a' });
  bench.succeed('b');
  bench.clock.advance(5000);
  return bench;
}

/** Sends each request every 100 ms. @returns the time and the priority of those that went to `a`. */
function traffic(
  { balancer, clock }: Workbench,
  forMs: number,
  requests: readonly PickRequest[],
  end: (route: Route) => void = (route) => route.done({ ok: false }),
): string[] {
  const atA: string[] = [];
  for (let ms = 0; ms < forMs; ms += 100, clock.advance(100))
    for (const request of requests) {
      const route = balancer.pick(request) as Route;
      if (route.nodeId !== 'a') route.done({ ok: true, latencyMs: 1 });
      else {
        atA.push(`${request.priority} at ${ms}`);
        end(route);
      }
    }
  return atA;
}

const succeed = (route: Route): void => route.done({ ok: true, latencyMs: 1 });

describe.each([
  ['an ejected endpoint', halfOpen],
  ['a failing endpoint', failing],
])('the probe of %s', (_, setUp) => {
  it.each(['High', 'Critical'] as const)('is left to other traffic by a %s request', (priority) => {
    const { balancer } = setUp();
    expect(balancer.explain({ priority })?.nodeId).not.toBe('a');
    expect(distribution(balancer, 100, { priority })).not.toHaveProperty('a');
    // A hedge or a retry.
    expect(distribution(balancer, 10, { priority, exclude: ['b'] })).toEqual({ c: 10 });
    expect(balancer.pick()).toMatchObject({ nodeId: 'a', reason: 'probe' });
  });

  it.each([undefined, 'Normal', 'Low'] as const)('is made by a request of priority %s', (priority) => {
    expect(setUp().balancer.pick({ priority })).toMatchObject({ nodeId: 'a', reason: 'probe' });
  });

  it('is never made by a Critical request while Low ones make it, however often it fails', () => {
    const atA = traffic(setUp(), 300_000, [critical, critical, { priority: 'Low' }]);
    expect(atA.length).toBeGreaterThan(8);
    expect(atA.filter((one) => !one.startsWith('Low'))).toEqual([]);
  });

  it('is left to other traffic whose probes hang until they are cancelled', () => {
    const cancel = (route: Route): void => route.done({ ok: null, latencyMs: 50 });
    const atA = traffic(setUp(), 60_000, [critical, { priority: 'Low' }], cancel);
    expect(new Set(atA.map((one) => one.split(' ')[0]))).toEqual(new Set(['Low']));
  });

  it.each([
    ['all traffic is Critical', [critical]],
    ['the other traffic cannot go there', [critical, { candidates: ['b'] }]],
  ])('is made after ejection.baseMs if %s', (_, requests) => {
    const bench = setUp();
    const atA = traffic(bench, 10_000, requests, succeed);
    expect(atA[0]).toBe('Critical at 5000');
    expect(atA.length).toBeGreaterThan(5);
    expect(bench.state('a')).toBe('healthy');
  });

  it('is deferred anew after each failure', () => {
    expect(traffic(setUp(), 21_000, [critical]).slice(0, 2)).toEqual([
      'Critical at 5000',
      expect.stringMatching(/at (1|2)\d{4}$/),
    ]);
  });

  it('is not brought forward by explanations', () => {
    const { balancer, clock } = setUp();
    balancer.explain(critical);
    clock.advance(60_000);
    expect(balancer.pick(critical)?.nodeId).not.toBe('a');
    clock.advance(5000);
    expect(balancer.explain(critical)).toMatchObject({ nodeId: 'a', by: 'probe' });
  });

  it('is made immediately by a Critical request that has no healthy candidate', () => {
    const { balancer } = setUp();
    expect(balancer.pick({ ...critical, candidates: ['a'] })).toMatchObject({ nodeId: 'a', reason: 'probe' });
  });

  it.each(strategyNames.filter((name) => name !== 'adaptive'))('ignores the priority with %s', (strategy) => {
    const { balancer } = setUp();
    balancer.setStrategy(strategy);
    expect(balancer.pick(critical)).toMatchObject({ nodeId: 'a', reason: 'probe' });
  });
});

it('other traffic that closes its probes without a result does not keep an endpoint out', () => {
  const atA = traffic(halfOpen(), 11_000, [critical, {}], (route) => route.done());
  expect(atA.filter((one) => one.startsWith('Critical'))).toEqual(['Critical at 5000', 'Critical at 10100']);
});

it('several ejected endpoints are deferred concurrently', () => {
  const bench = workbench(['a', 'b', 'c', 'd']);
  bench.fail('b', 5);
  traffic(halfOpen(bench), 5200, [critical], succeed);
  expect(['a', 'b'].map(bench.state)).toEqual(['healthy', 'healthy']);
});

it('a Critical request does not move its session away from an endpoint that awaits its probe', () => {
  const bench = workbench(nodes);
  const session = { sessionId: 's' };
  distribution(bench.balancer, 1, { ...session, candidates: ['a'] });
  const { balancer, events } = halfOpen(bench);
  expect(distribution(balancer, 10, { ...session, ...critical })).not.toHaveProperty('a');
  expect(distribution(balancer, 10, session)).toEqual({ a: 10 });
  expect(events.map(({ type }) => type)).not.toContain('SessionMoved');
});

it('refuses an unknown priority', () => {
  expect(() => workbench(nodes).balancer.pick({ priority: 'high' as 'High' })).toThrow(
    /pick\(\{priority\}\) must be "Critical", "High", "Normal" or "Low"/,
  );
});

it('run() keeps the priority in its retries', async () => {
  const { balancer } = halfOpen();
  const tried: string[] = [];
  const send = ({ nodeId }: { readonly nodeId: string }): never => {
    tried.push(nodeId);
    throw new Error('refused');
  };
  await expect(balancer.run(send, { ...critical, attempts: 2, idempotent: true })).rejects.toThrow('refused');
  expect(tried.toSorted()).toEqual(['b', 'c']);
});

it('a deferral replays from any checkpoint', () => {
  const recorder = new ListRecorder();
  const bench = halfOpen(
    workbench(nodes, {}, { tracer: new Tracer({ sink: recorder, checkpointEvery: 20 }) }),
  );
  expect(traffic(bench, 6000, [critical])).toEqual(['Critical at 5000']);
  const starts = recorder.records.flatMap(({ kind }, at) => (kind === 'checkpoint' ? at : []));
  expect(starts.length).toBeGreaterThan(3);
  const make = (): BalancerCore => new BalancerCore(bench.balancer.config, 7);
  for (const at of starts)
    expect(replay(recorder.records.slice(at), 'local', 'balancer', make).divergence).toBeNull();
});
