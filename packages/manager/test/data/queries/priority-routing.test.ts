// Whole nodes in virtual time. The balancer of n1 has ejected n2, which now awaits its probe.
import { expect, it } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

it('High and Critical calls leave the probe of an ejected node to other calls', async () => {
  const names = ['n1', 'n2', 'n3'];
  const cluster = new SimulatedCluster(...names);
  cluster.hasShard = false;
  await cluster.startAll(names, { voters: names, balancer: { ejection: { consecutiveErrors: 1 } } });
  await cluster.untilReady(...names);
  const { world } = cluster;
  const n1 = cluster.at('n1');
  await world.pass(3000);
  for (let i = 0; i < 20; i++) {
    const route = await n1.routeQuery('GET x');
    route.done({ ok: route.nodeId !== 'n2', latencyMs: 1 });
  }
  await world.pass(5000);
  const read = { consistency: 'linearizable' } as const;
  for (const priority of ['High', 'Critical'] as const) {
    expect(await n1.explainRoute('GET x', priority)).toMatch(/^n[13]:/);
    using route = await n1.routeQuery('GET x', priority);
    expect(route.nodeId).not.toBe('n2');
    expect((await world.settle(n1.query('GET x', { ...read, priority }))).nodeId).not.toBe('n2');
  }
  expect(await n1.explainRoute('GET x', 'Low')).toBe('n2: probe after an ejection');
  expect((await world.settle(n1.query('GET x', read))).nodeId).toBe('n2');
});
