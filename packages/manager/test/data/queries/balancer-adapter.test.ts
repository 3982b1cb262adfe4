import { Balancer } from '@cluster/balancer';
import { ManualClock } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { balancerComponent } from '../../../src/data/queries/balancer-adapter.ts';
import type { PathView } from '../../../src/operations/health/ports.ts';

it('path measurements affect routing: a bad path and a failing node get fewer queries', async () => {
  const clock = new ManualClock();
  const path = (peer: string, more: Partial<PathView> = {}): PathView => ({
    peer,
    state: 'up',
    samples: 9,
    averageMs: 1,
    p99Ms: 1,
    lossRatio: 0,
    score: 0.95,
    ...more,
  });
  let paths = [path('a'), path('b'), path('c')];
  const component = balancerComponent(new Balancer({}, { clock, seed: 1 }), { paths: () => paths }, clock);
  component.setEndpoints(['a', 'b', 'c'].map((nodeId) => ({ nodeId, weight: 1, datacenter: '', rack: '' })));
  const shareOf = (nodeId: string): number => {
    let count = 0;
    for (let i = 0; i < 300; i++) {
      const route = component.pick({});
      if (route?.nodeId === nodeId) count++;
      route?.done({ ok: true, latencyMs: 1 });
    }
    return count / 300;
  };
  expect(shareOf('a')).toBeGreaterThan(0.2);
  paths = [path('a', { score: 0.2 }), path('b', { work: 'failing' }), path('c')];
  await clock.advance(1000);
  expect([shareOf('a'), shareOf('b')].every((share) => share < 0.1)).toBe(true);
  component.stop();
});

it('the balancer gets the node list lazily, and immediately after the first query', () => {
  const clock = new ManualClock();
  const balancer = new Balancer({}, { clock, seed: 1 });
  const component = balancerComponent(balancer, { paths: () => [] }, clock);
  const set = (...names: string[]): void =>
    component.setEndpoints(names.map((nodeId) => ({ nodeId, weight: 1, datacenter: '', rack: '' })));
  const known = (): string[] => balancer.endpoints().map(({ nodeId }) => nodeId);
  set('a');
  set('a', 'b');
  expect(known()).toEqual([]);
  expect(component.endpoints().map(({ nodeId }) => nodeId)).toEqual(['a', 'b']);
  set('c');
  expect(component.metrics()).toMatchObject({ endpoints: 1 });
  set('d');
  expect(component.pick({})?.nodeId).toBe('d');
  set('e');
  expect(known()).toEqual(['e']);
  component.stop();
  set('f');
  expect(component.endpoints().map(({ nodeId }) => nodeId)).toEqual(['e']);
});
