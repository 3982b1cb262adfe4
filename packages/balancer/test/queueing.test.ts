/** Compares the strategies on a simulated pool, in virtual time: ratios within one run, with fixed seeds. */
import { describe, expect, it } from 'vitest';
import type { StrategyName } from '../src/index.ts';
import { type Scenario, simulate } from './support/queueing.ts';

const slowServer = 3;
const run = (strategy: StrategyName, scenario: Partial<Scenario>) =>
  simulate({ seed: 1, servers: 10, load: 0.8, queries: 20_000, config: { strategy }, ...scenario });
const share = (counts: readonly number[], server: number): number =>
  (counts[server] ?? 0) / counts.reduce((sum, count) => sum + count, 0);

describe.each([1, 2])('a pool of ten, seed %i', (seed) => {
  it.each([0.7, 0.9])(
    'with equal servers at load %f: the p99 of adaptive is within 1.5 times that of least-connections',
    (load) => {
      const ours = run('adaptive', { seed, load });
      expect(ours.p99Ms / run('least-connections', { seed, load }).p99Ms).toBeLessThan(1.5);
      for (let server = 0; server < 10; server++) expect(share(ours.counts, server)).toBeCloseTo(0.1, 1);
    },
  );

  it.each([0.7, 0.9])(
    'at load %f, with one server failing fast: it gets under 0.5 % of the queries, and the rest stay as fast',
    (load) => {
      const ours = run('adaptive', { seed, load, failing: slowServer });
      expect(share(ours.counts, slowServer)).toBeLessThan(0.005);
      // The failure is found by requests, and the server is probed again, so it does get some.
      expect(ours.errorRatio).toBeGreaterThan(0);
      expect(ours.p99Ms / run('adaptive', { seed, load }).p99Ms).toBeLessThan(1.5);
    },
  );

  it('without ejection, the error penalty alone keeps most queries from the failing server', () => {
    const never = { ejection: { consecutiveErrors: 1000 } };
    const scenario = { seed, failing: slowServer, queries: 5000 };
    const blind = run('least-connections', {
      ...scenario,
      config: { strategy: 'least-connections', ...never },
    });
    const ours = run('adaptive', { ...scenario, config: { strategy: 'adaptive', ...never } });
    expect(ours.errorRatio).toBeLessThan(blind.errorRatio / 2);
  });

  it('with one server at quarter speed: adaptive gives it less than its share, round-robin overloads it', () => {
    const speedOf = (server: number): number => (server === slowServer ? 0.25 : 1);
    const ours = run('adaptive', { seed, speedOf });
    expect(ours.p99Ms).toBeLessThan(run('round-robin', { seed, speedOf }).p99Ms / 5);
    expect(share(ours.counts, slowServer)).toBeLessThan(0.05);
    expect(share(ours.counts, slowServer)).toBeGreaterThan(0.002);
  });

  it('near capacity, a busy server starts failing fast: it is ejected after a few errors per router', () => {
    const scenario = { seed, load: 0.9, failing: slowServer, failingFrom: 5000, queries: 20_000 };
    // The failing server's load report must decay first (3 s, in which its fair share is 97 queries of each router).
    const errorsByRouter = (run('adaptive', scenario).errorRatio * scenario.queries) / 10;
    expect(errorsByRouter).toBeLessThan(25);
    // No router can know before its fifth error.
    expect(errorsByRouter).toBeGreaterThanOrEqual(5);
  });

  it('near capacity, with unequal servers: neither adaptive nor locality-aware lets a queue grow', () => {
    const speedOf = (server: number): number => [0.5, 1, 1.5, 1, 2][server % 5] ?? 1;
    const best = run('least-connections', { seed, speedOf, load: 0.9 }).p99Ms;
    expect(run('adaptive', { seed, speedOf, load: 0.9 }).p99Ms / best).toBeLessThan(1.25);
    expect(run('locality-aware', { seed, speedOf, load: 0.9 }).p99Ms / best).toBeLessThan(1.25);
  });

  it('in two datacenters with uneven demand: little traffic crosses over, without added queueing', () => {
    const scenario = { seed, load: 0.9, twoDatacenters: true };
    const indifferent = run('least-connections', scenario);
    const ours = run('adaptive', scenario);
    expect(ours.crossRatio).toBeLessThan(indifferent.crossRatio * 0.6);
    expect(ours.crossRatio).toBeGreaterThan(0);
    expect(ours.p99Ms / indifferent.p99Ms).toBeLessThan(1.1);
  });
});

describe('the simulated pool', () => {
  it('gives the same run for the same seed', () => {
    expect(run('adaptive', { queries: 2000 })).toEqual(run('adaptive', { queries: 2000 }));
    expect(run('adaptive', { queries: 2000 })).not.toEqual(run('adaptive', { queries: 2000, seed: 2 }));
  });
});
