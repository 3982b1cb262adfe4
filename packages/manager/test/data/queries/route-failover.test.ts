// Whole nodes in virtual time. Gossip sees all of them alive, but the queries that the application sends to some of them fail.
import { beforeAll, describe, expect, it } from 'vitest';
import { routingStrategies } from '../../../src/base/config.ts';
import type { RouteOptions } from '../../../src/data/queries/options.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = Array.from({ length: 10 }, (_, i) => `n${i}`);
const cluster = new SimulatedCluster(...names);
const ejection = { baseMs: 50, maxMs: 50, intervalMs: 100, errorShare: 1 };
let sessions = 0;

beforeAll(async () => {
  cluster.hasDatabase = false;
  // A key lists its replicas.
  cluster.createOptions = () => ({ replicas: { replicasOf: (key) => key.split(',') } });
  await cluster.startAll(names, { voters: ['n0'], balancer: { ejection } });
  await cluster.untilReady(...names);
  await cluster.world.pass(5000);
}, 120_000);

/** The nodes that the queries were routed to. */
async function route(
  count: number,
  dead: readonly string[],
  optionsOf: (i: number) => RouteOptions,
): Promise<string[]> {
  const chosen: string[] = [];
  for (let i = 0; i < count; i++) {
    const picked = await cluster.at('n0').routeQuery('GET x', optionsOf(i));
    picked.done({ ok: !dead.includes(picked.nodeId), latencyMs: 1 });
    chosen.push(picked.nodeId);
  }
  return chosen;
}

/** Every node gets traffic again. */
async function recover(): Promise<void> {
  await cluster.world.pass(600);
  const reached = new Set<string>();
  for (let i = 0; i < 100 && reached.size < names.length; i++)
    for (const nodeId of await route(10, [], () => ({ sessionId: `s${sessions++}` }))) reached.add(nodeId);
  expect(reached).toEqual(new Set(names));
}

describe.each(routingStrategies)('routeQuery with %s', (strategy) => {
  beforeAll(() => cluster.at('n0').setRoutingStrategy(strategy));

  it.each([false, true])(
    'avoids one to nine failing nodes, and spreads over ten (sticky: %s)',
    async (isSticky) => {
      for (const count of [1, 5, 6, 9, 10]) {
        const dead = names.slice(0, count);
        const optionsOf = (i: number): RouteOptions =>
          isSticky ? { sessionId: `${sessions}.${i % 40}` } : {};
        const chosen = await route(200, dead, optionsOf);
        const most = Math.max(...dead.map((name) => chosen.filter((one) => one === name).length));
        // Five errors and up to three probes; if all fail, half of the queries.
        expect(most, `${count} failing`).toBeLessThanOrEqual(count < 10 ? 8 : 100);
        await recover();
      }
    },
  );

  it('keeps to the leader and to the replicas of a key, even if they fail', async () => {
    const dead = names.slice(0, 8);
    await route(100, dead, () => ({}));
    expect(new Set(await route(20, dead, () => ({ readOnly: false })))).toEqual(new Set(['n0']));
    expect(new Set(await route(20, dead, () => ({ key: 'n1,n2' })))).toEqual(new Set(['n1', 'n2']));
    await recover();
  });
});
