/** The README's guarantees while weights and endpoints change, and across a restart. */
import { describe, expect, it } from 'vitest';
import { strategyNames } from '../src/config.ts';
import type { Balancer } from '../src/index.ts';
import { distribution, workbench } from './support/bench.ts';

const sessions = Array.from({ length: 10_000 }, (_, i) => `user-${i}`);

const homesAt = (balancer: Balancer, ids: readonly string[] = sessions): readonly (string | undefined)[] =>
  ids.map((sessionId) => {
    const route = balancer.pick({ sessionId });
    route?.done({ ok: true, latencyMs: 1 });
    return route?.nodeId;
  });

const countOf = (homes: readonly unknown[], nodeId: string): number =>
  homes.filter((home) => home === nodeId).length;

const weighted = (weights: Readonly<Record<string, number>>): Parameters<Balancer['setEndpoints']>[0] =>
  Object.entries(weights).map(([nodeId, weight]) => ({ nodeId, weight }));

describe('sticky sessions', () => {
  it.each(strategyNames)('are assigned in proportion to weight with %s', (strategy) => {
    const { balancer } = workbench([], { strategy });
    balancer.setEndpoints(weighted({ stable: 79, medium: 20, canary: 1 }));
    const homes = homesAt(balancer);
    // Four standard deviations of a fair draw.
    expect(Math.abs(countOf(homes, 'canary') - 100)).toBeLessThan(40);
    expect(Math.abs(countOf(homes, 'medium') - 2000)).toBeLessThan(160);
  });

  it.each([1, 7, 0.25])('keep the mapping of 0.3 if all weights are %d', (weight) => {
    const { balancer } = workbench([]);
    balancer.setEndpoints(weighted({ a: weight, b: weight, c: weight }));
    expect(homesAt(balancer, sessions.slice(0, 60)).join('')).toBe(
      'bcacbcaccbbcaccaacbacababbabbababcccabbbbbccabcabccacccbaccc',
    );
  });

  it('stay when a weight changes or an endpoint is added; a restarted balancer moves only those of the new one', () => {
    const { balancer } = workbench(['a', 'b']);
    const before = homesAt(balancer);
    balancer.setEndpoints(weighted({ a: 1, b: 9, c: 5 }));
    expect(homesAt(balancer)).toEqual(before);
    const restarted = homesAt(workbench(['c', 'b', 'a'], {}, { seed: 99 }).balancer);
    expect(new Set(restarted.filter((home, i) => home !== before[i]))).toEqual(new Set(['c']));
  });

  it('move to the same endpoint at every balancer when theirs is removed', () => {
    const [first, second] = [1, 2].map((seed) => {
      const { balancer } = workbench(['a', 'b', 'c'], {}, { seed });
      homesAt(balancer);
      balancer.setEndpoints(['a', 'b']);
      return homesAt(balancer);
    });
    expect(first).toEqual(second);
    expect(first).toEqual(homesAt(workbench(['a', 'b']).balancer));
  });

  it('probe an ejected endpoint only if they hash to it', () => {
    const { balancer, clock, fail, state } = workbench(['a', 'b', 'c']);
    const expected = homesAt(workbench(['a', 'b', 'c']).balancer);
    const ejected = expected[0] === 'a' ? 'b' : 'a';
    fail(ejected, 5);
    clock.advance(5000);
    expect(state(ejected)).toBe('probing');
    expect(homesAt(balancer)).toEqual(expected);
    expect(state(ejected)).toBe('healthy');
  });
});

describe('weighted round-robin sends no burst', () => {
  it.each<[string, (bench: ReturnType<typeof workbench>) => void]>([
    ['is removed', ({ balancer }) => balancer.setEndpoints(['b', 'c'])],
    ['is drained', ({ balancer }) => balancer.drain('heavy')],
    ['is ejected', ({ fail }) => fail('heavy', 5)],
    ['loses its weight', ({ balancer }) => balancer.setEndpoints(weighted({ heavy: 1e-6, b: 1, c: 1 }))],
  ])('after a heavy endpoint %s', (_name, change) => {
    const bench = workbench([], { strategy: 'weighted-round-robin' });
    bench.balancer.setEndpoints(weighted({ heavy: 1000, b: 1, c: 1 }));
    // By now one light endpoint has been picked, and the other has not.
    distribution(bench.balancer, 500);
    change(bench);
    const { b = 0, c = 0 } = distribution(bench.balancer, 100);
    expect(Math.min(b, c)).toBeGreaterThanOrEqual(48);
  });
});
