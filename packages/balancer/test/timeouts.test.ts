import { describe, expect, it } from 'vitest';
import { strategyNames } from '../src/config.ts';
import type { RunOptions } from '../src/index.ts';
import { distribution, type Workbench, workbench } from './support/bench.ts';

const nodes = ['a', 'b', 'c'];
const timeout = new DOMException('The operation timed out.', 'TimeoutError');

/** Sends requests one after another, and aborts each after `limitMs`. @returns the endpoints of the aborted ones. */
async function send(
  { balancer, clock }: Workbench,
  count: number,
  latencyOf: (nodeId: string) => number,
  { limitMs = 250, reason = timeout, ...options }: RunOptions & { limitMs?: number; reason?: Error } = {},
): Promise<string[]> {
  const aborted: string[] = [];
  for (let i = 0; i < count; i++) {
    const controller = new AbortController();
    await balancer
      .run(
        ({ nodeId }) => {
          clock.advance(Math.min(limitMs, latencyOf(nodeId)));
          if (latencyOf(nodeId) <= limitMs) return;
          aborted.push(nodeId);
          controller.abort(reason);
        },
        { ...options, signal: controller.signal },
      )
      .catch(() => undefined);
  }
  return aborted;
}

const fast = (): number => 10;
const frozen = (nodeId: string): number => (nodeId === 'a' ? Infinity : 10);

describe.each(strategyNames)('with %s', (strategy) => {
  it.each([0, 30])('a frozen endpoint is avoided until it recovers (%i requests before)', async (before) => {
    const bench = workbench(nodes, { strategy });
    await send(bench, before, fast);
    // Five timeouts, and up to three probes.
    expect((await send(bench, 150, frozen)).length).toBeLessThanOrEqual(9);
    expect(bench.events).toEqual([]);
    bench.clock.advance(60_000);
    expect(distribution(bench.balancer, 60)['a']).toBeGreaterThan(10);
  });

  it('a session leaves a frozen endpoint, and returns', async () => {
    const bench = workbench(nodes, { strategy });
    await send(bench, 1, fast, { sessionId: 's', candidates: ['a'] });
    expect((await send(bench, 50, frozen, { sessionId: 's' })).length).toBeLessThanOrEqual(7);
    bench.clock.advance(30_000);
    expect(distribution(bench.balancer, 5, { sessionId: 's' })).toEqual({ a: 5 });
  });

  it('timeouts everywhere leave the traffic spread out', async () => {
    const bench = workbench(nodes, { strategy });
    await send(bench, 30, fast);
    const aborted = await send(bench, 90, () => Infinity);
    for (const nodeId of nodes) expect(aborted.filter((one) => one === nodeId).length).toBeGreaterThan(20);
    expect(bench.events).toEqual([]);
  });
});

it.each([
  ['a deadline below the usual latency', { limitMs: 5 }],
  ['a cancellation', { reason: new Error('cancelled') }],
])('%s does not count against an endpoint', async (_name, options) => {
  const bench = workbench(nodes, { strategy: 'round-robin' });
  await send(bench, 90, fast);
  await send(bench, 50, frozen, { ...options, candidates: ['a'] });
  bench.clock.advance(10_000);
  expect(bench.events).toEqual([]);
  await send(bench, 5, frozen, { ...options, candidates: ['a'] });
  expect(distribution(bench.balancer, 3)).toEqual({ a: 1, b: 1, c: 1 });
});

it('timeouts do not count against an endpoint that responds to other requests', () => {
  const { balancer, clock, pick, succeed } = workbench(nodes, { strategy: 'round-robin' });
  const large = Array.from({ length: 20 }, () => pick('a'));
  clock.advance(250);
  succeed('a');
  for (const route of large) route.done({ ok: null, abortedBy: 'timeout' });
  expect(distribution(balancer, 3)).toEqual({ a: 1, b: 1, c: 1 });
});

it('a frozen endpoint does not stay half-open', async () => {
  const bench = workbench(nodes);
  await send(bench, 30, fast);
  bench.fail('a', 5);
  bench.clock.advance(5000);
  expect(await send(bench, 50, frozen)).toHaveLength(5);
  expect(bench.state('a')).toBe('ejected');
});

it('the time of a cancelled stream is not a latency', () => {
  const { balancer, clock, pick, succeed } = workbench(['a']);
  succeed('a');
  const route = pick('a');
  route.streaming();
  clock.advance(20_000);
  route.done({ ok: null, abortedBy: 'timeout' });
  expect(balancer.endpoints()[0]?.latencyMs).toBeCloseTo(1);
});

it('a deadline that only a faster endpoint can meet does not count against a slower one', async () => {
  const bench = workbench(['a', 'b'], { strategy: 'round-robin' });
  const latencyOf = (nodeId: string): number => (nodeId === 'a' ? 1 : 20);
  await send(bench, 10, latencyOf);
  await send(bench, 1, latencyOf, { sessionId: 's', candidates: ['b'] });
  expect(await send(bench, 5, latencyOf, { limitMs: 5, candidates: ['b'] })).toHaveLength(5);
  expect(bench.balancer.pick({ sessionId: 's' })).toMatchObject({ nodeId: 'b', reason: 'strategy' });
});

it.each([
  ['an ejected endpoint', ['a']],
  ['an endpoint that is dead beyond the ejection cap', ['a', 'b']],
])('timeouts at all the others send no traffic to %s', async (_name, dead) => {
  const bench = workbench(nodes, { strategy: 'round-robin' });
  await send(bench, 30, fast);
  for (const nodeId of dead) bench.fail(nodeId, 5);
  const live = nodes.filter((nodeId) => !dead.includes(nodeId));
  await send(bench, 10, () => Infinity, { limitMs: 50, candidates: live });
  expect(new Set(await send(bench, 12, () => Infinity, { limitMs: 50 }))).toEqual(new Set(live));
  // The dead ones are still probed.
  bench.clock.advance(5000);
  expect(await send(bench, 12, () => Infinity, { limitMs: 50 })).toEqual(expect.arrayContaining(dead));
});
