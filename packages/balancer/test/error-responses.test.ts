// Errors that an endpoint returns: those of the requests eject no endpoint, and those of a broken endpoint eject it.
import { Prng } from '@cluster/core';
import { describe, expect, it } from 'vitest';
import type { PickRequest, StrategyName } from '../src/index.ts';
import { type Workbench, workbench } from './support/bench.ts';

const named = (length: number): string[] => Array.from({ length }, (_, i) => `n${i}`);
const coded = (code: string): Error => Object.assign(new Error(code), { code });
const [notFound, broken] = [coded('NOT_FOUND'), coded('DATABASE_BROKEN')];

/** A request, and whether it fails at every endpoint. */
type Request = PickRequest & { readonly isBad?: boolean };

interface Traffic {
  readonly requests: (i: number, prng: Prng) => Request | readonly Request[];
  /** The error of a broken endpoint. */
  readonly errorAt?: (nodeId: string, prng: Prng) => Error | undefined;
}

/** Sends requests every 10 ms. Each takes up to 30 ms. @returns how many errors broken endpoints have caused. */
function send({ balancer, clock }: Workbench, forMs: number, { requests, errorAt }: Traffic): number {
  const prng = Prng.fromSeed(clock.nowMs(), 'traffic');
  let errors = 0;
  for (let i = 0; i < forMs / 10; i++) {
    for (const { isBad, ...request } of [requests(i, prng)].flat()) {
      const route = balancer.pick(request);
      const own = errorAt?.(route?.nodeId ?? '', prng);
      if (own !== undefined) errors++;
      const error = own ?? (isBad === true ? notFound : undefined);
      clock.setTimer(prng.between(2, 30), () => route?.done({ ok: error === undefined, error }));
    }
    clock.advance(10);
  }
  return errors;
}

const ejected = ({ events }: Workbench): string[] => [
  ...new Set(events.flatMap((event) => (event.type === 'Ejected' ? event.nodeId : []))),
];

const ofSessions =
  (count: number, isBad: (i: number, prng: Prng) => boolean): Traffic['requests'] =>
  (i, prng) => {
    const session = prng.below(count);
    return { sessionId: `s${session}`, isBad: session === 0 && isBad(i, prng) };
  };

const badRequests: Record<string, Traffic['requests']> = {
  'all requests': () => ({ isBad: true }),
  'a third of the requests': (_i, prng) => ({ isBad: prng.float() < 0.33 }),
  'every other request': (i) => ({ isBad: i % 2 === 0 }),
  'every third request': (i) => ({ isBad: i % 3 === 0 }),
  'every sixth request': (i) => ({ isBad: i % 6 === 0 }),
  'a key that prefers one endpoint': (_i, prng) =>
    prng.float() < 0.4 ? { preferred: ['n0'], isBad: true } : {},
  'all requests of one session': ofSessions(4, () => true),
  'half the requests of one session': ofSessions(4, (_i, prng) => prng.float() < 0.5),
  'one session in waves': ofSessions(3, (i) => i % 300 < 100),
  'bursts of one session': (i, prng) =>
    i % 1200 === 300
      ? Array.from({ length: 200 }, () => ({ sessionId: 's0', isBad: true }))
      : { sessionId: `s${prng.below(20)}` },
  'one key on two replicas': (_i, prng) =>
    prng.float() < 0.4 ? { candidates: ['n0', 'n1'], isBad: true } : {},
};

describe.each<[number, StrategyName]>([
  [2, 'round-robin'],
  [3, 'adaptive'],
  [3, 'round-robin'],
  [6, 'round-robin'],
  [100, 'round-robin'],
])('with %i endpoints and %s', (size, strategy) => {
  const start = (): Workbench => workbench(named(size), { strategy, subsetSize: size });
  const atFirst = (error: Error) => (nodeId: string) => (nodeId === 'n0' ? error : undefined);

  it.each(Object.entries(badRequests))(
    'an error of %s ejects none and moves no session',
    (_name, requests) => {
      const bench = start();
      send(bench, 25_000, { requests });
      expect(bench.events.filter(({ type }) => type === 'Ejected' || type === 'SessionMoved')).toEqual([]);
    },
  );

  it.each([0, 0.3])(
    'a broken endpoint is ejected among a share of %f bad requests, and restored',
    (share) => {
      const bench = start();
      const requests: Traffic['requests'] = (_i, prng) => ({ isBad: prng.float() < share });
      send(bench, 1000, { requests });
      expect(send(bench, 10_000, { requests, errorAt: atFirst(broken) })).toBeLessThan(20);
      expect(ejected(bench)).toEqual(['n0']);
      send(bench, 20_000, { requests: () => ({}) });
      expect(bench.state('n0')).toBe('healthy');
    },
  );
});

describe.each([2, 3, 10])('among %i endpoints, one that fails', (size) => {
  it.each([
    { rate: 1, error: notFound, badShare: 0.05, withinMs: 2000 },
    { rate: 1, error: notFound, badShare: 0.3, withinMs: 3000 },
    { rate: 0.35, error: broken, badShare: 0, withinMs: 8000 },
    { rate: 0.35, error: broken, badShare: 0.3, withinMs: 8000 },
    { rate: 0.35, error: notFound, badShare: 0.05, withinMs: 10_000 },
  ])(
    '$rate of its requests with $error.code, while $badShare of all are bad, is ejected within $withinMs ms',
    ({ rate, error, badShare, withinMs }) => {
      const bench = workbench(named(size), { strategy: 'round-robin' });
      const requests: Traffic['requests'] = (_i, prng) => ({ isBad: prng.float() < badShare });
      send(bench, 5000, { requests });
      send(bench, withinMs, {
        requests,
        errorAt: (nodeId, prng) => (nodeId === 'n0' && prng.float() < rate ? error : undefined),
      });
      expect(ejected(bench)).toEqual(['n0']);
    },
  );
});

it.each([2, 3])('30 sequential requests eject the broken one of %i endpoints', (size) => {
  const bench = workbench(named(size), { strategy: 'round-robin' });
  for (let i = 0; i < 30; i++) {
    const route = bench.balancer.pick();
    route?.done(route.nodeId === 'n0' ? { ok: false, error: broken } : { ok: true });
  }
  expect(bench.events).toMatchObject([{ type: 'Ejected', nodeId: 'n0', cause: 'errors' }]);
});

it.each([
  [notFound, 'healthy'],
  [broken, 'ejected'],
])('a probe that returns %s leaves a half-open endpoint %s', (error, state) => {
  const bench = workbench(named(3));
  bench.pick('n1').done({ ok: false, error: notFound });
  bench.succeed('n1');
  bench.fail('n0', 5);
  bench.clock.advance(5000);
  bench.pick('n0').done({ ok: false, error });
  expect(bench.state('n0')).toBe(state);
});

it('two endpoints with the same fault are both ejected', () => {
  const bench = workbench(named(5), { strategy: 'round-robin' });
  send(bench, 5000, { requests: () => ({}), errorAt: (nodeId) => (nodeId < 'n2' ? broken : undefined) });
  expect(ejected(bench).toSorted()).toEqual(['n0', 'n1']);
});

it('a broken endpoint loses its sessions', () => {
  const bench = workbench(named(3));
  const requests = ofSessions(30, () => false);
  send(bench, 1000, { requests });
  send(bench, 3000, { requests, errorAt: (nodeId) => (nodeId === 'n0' ? broken : undefined) });
  const movedFrom = bench.events.flatMap((event) => (event.type === 'SessionMoved' ? event.nodeId : []));
  expect([ejected(bench), new Set(movedFrom)]).toEqual([['n0'], new Set(['n0'])]);
});

it('an endpoint that fails a quarter of its requests is ejected by its error rate', () => {
  const bench = workbench(named(3), { strategy: 'round-robin', ejection: { consecutiveErrors: 100 } });
  send(bench, 5000, {
    requests: () => ({}),
    errorAt: (nodeId, prng) => (nodeId === 'n0' && prng.float() < 0.25 ? broken : undefined),
  });
  expect(bench.events).toMatchObject([{ type: 'Ejected', nodeId: 'n0', cause: 'errorShare' }]);
});

it('no endpoint is ejected while all fail without a response', () => {
  const bench = workbench(named(3), { strategy: 'round-robin' });
  send(bench, 3000, { requests: () => ({}), errorAt: () => coded('ECONNRESET') });
  expect(new Set(bench.events.map(({ type }) => type))).toEqual(new Set(['EjectionRefused']));
  send(bench, 6000, {
    requests: () => ({}),
    errorAt: (nodeId) => (nodeId === 'n0' ? coded('ECONNRESET') : undefined),
  });
  expect(ejected(bench)).toEqual(['n0']);
});
