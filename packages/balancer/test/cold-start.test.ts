import { describe, expect, it } from 'vitest';
import type { BalancerConfigInput } from '../src/index.ts';
import { workbench } from './support/bench.ts';

interface Load {
  /** The latency of the n-th response of `c`. All others take 2 ms. */
  readonly latencyOf: (n: number) => number;
  readonly nodes?: readonly string[];
  /** Requests that are sent concurrently at the start. Then one caller sends 50 requests per second for 10 s. */
  readonly burst?: number;
  readonly config?: BalancerConfigInput;
}

function run({ latencyOf, nodes = ['a', 'b', 'c'], burst = 0, config }: Load, seed = 1) {
  const { balancer, clock, events } = workbench(nodes, config, { seed });
  let count = 0;
  const send = (): number => {
    const route = balancer.pick();
    const latencyMs = route?.nodeId === 'c' ? latencyOf(++count) : 2;
    clock.setTimer(latencyMs, () => route?.done({ ok: true }));
    return latencyMs;
  };
  clock.advance(Math.max(0, ...Array.from({ length: burst }, send)));
  while (clock.nowMs() < 10_000) clock.advance(send() + 18);
  return { count, events };
}

const countsOf = (load: Load): number[] => Array.from({ length: 10 }, (_, seed) => run(load, seed).count);

describe('an endpoint with a cold start', () => {
  it.each<[string, Load, number]>([
    ['one slow response', { latencyOf: (n) => (n === 1 ? 150 : 2) }, 150],
    ['two slow responses', { latencyOf: (n) => [900, 150][n - 1] ?? 2 }, 130],
    ['five concurrent slow responses', { latencyOf: (n) => (n <= 5 ? 150 : 2), burst: 15 }, 150],
    [
      'one slow response, among ten',
      { latencyOf: (n) => (n === 1 ? 150 : 2), nodes: 'abcdefghij'.split('') },
      45,
    ],
  ])('gets its share after %s', (_name, load, least) => {
    expect(Math.min(...countsOf(load))).toBeGreaterThanOrEqual(least);
  });

  it('is no latency outlier because of its first response', () => {
    const latencyOf = (n: number) => (n === 1 ? 5000 : 2);
    expect(run({ latencyOf, config: { strategy: 'round-robin' } }).events).toEqual([]);
  });

  it('gets three requests if it stays slow', () => {
    expect(new Set(countsOf({ latencyOf: () => 150 }))).toEqual(new Set([3]));
  });
});
