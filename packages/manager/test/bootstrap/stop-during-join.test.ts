import { afterEach, expect, it, vi } from 'vitest';
import { NodeBootstrap } from '../../src/bootstrap/node-bootstrap.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';

afterEach(() => void vi.restoreAllMocks());

it('stop() ends a join that waits for the bootstrap, whose timer would keep the process alive', async () => {
  const join = vi.spyOn(NodeBootstrap.prototype, 'join');
  const inFlight = () => join.mock.settledResults.filter(({ type }) => type === 'incomplete').length;
  const cluster = new SimulatedCluster('a', 'b');
  await cluster.startAll(['a', 'b'], {});
  await cluster.world.pass(1000);
  expect(inFlight()).toBeGreaterThan(0);
  for (const name of ['a', 'b']) await cluster.world.settle(cluster.at(name).stop());
  await cluster.world.pass(10);
  expect(inFlight()).toBe(0);
});
