// The core without a balancer around it, as programs with a driver of their own use it.
import { expect, test } from 'vitest';
import { BalancerCore, parseBalancerConfig } from '../src/index.ts';

test('the core counts its open routes, also after a checkpoint', () => {
  const make = (): BalancerCore => new BalancerCore(parseBalancerConfig({ strategy: 'round-robin' }), 1);
  const [core, again] = [make(), make()];
  const out = { observer: null, emit: () => undefined };
  core.handle({ type: 'SET_ENDPOINTS', endpoints: [{ nodeId: 'a' }, { nodeId: 'b' }] }, 0, out);
  for (let picks = 0; picks < 3; picks++) core.handle({ type: 'PICK' }, 0, out);
  again.restore(core.checkpoint());
  expect([core.openRoutes, again.openRoutes]).toEqual([3, 3]);
});
