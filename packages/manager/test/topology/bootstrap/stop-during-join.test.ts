import { ManualClock } from '@cluster/sim/testing';
import { afterEach, expect, it, vi } from 'vitest';
import { LocalLogs } from '../../../src/topology/bootstrap/local-logs.ts';
import { NodeBootstrap } from '../../../src/topology/bootstrap/node-bootstrap.ts';
import { managerError } from '../../../src/base/errors.ts';
import { join as joinPool } from '../../../src/network/membership/join.ts';
import { FakeMembership, FakeMessenger, member } from '../../fakes.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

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

it.each(['seed', 'member'])('a stopped node does not retry a %s that it cannot reach', async (peer) => {
  const [clock, fake, messenger] = [new ManualClock(), new FakeMembership(), new FakeMessenger()];
  fake.known = [member('n1'), member('n2')];
  const closed = new AbortController();
  let attempts = 0;
  const fail = (): Promise<never> => {
    if (++attempts === 3) closed.abort();
    return Promise.reject(managerError('MANAGER_PEER_LOST', 'It is down.', { retry: 'safe' }));
  };
  messenger.pingPlan = fail;
  if (peer === 'seed') Object.assign(fake, { join: fail });
  const membership = fake;
  const options = { clock, membership, messenger, seeds: ['seed:1'], replicas: [], signal: undefined };
  const outcome = joinPool({ ...options, timeoutMs: 10_000, retryMs: 200, closed: closed.signal });
  outcome.catch(() => undefined);
  await clock.advance(20_000);
  await expect(outcome).rejects.toMatchObject({ code: 'MANAGER_JOIN_FAILED' });
  expect(attempts).toBe(3);
});

it('a stopped node fails the request for a client session that waits for the bootstrap', async () => {
  const clock = new ManualClock();
  const logs = new LocalLogs({ nodeId: 'a', clock, admission: 'held', isReplaying: false } as never);
  const outcome = logs.slotOf(0).component.openSession({ owner: 'a', timeoutMs: 60_000 });
  outcome.catch(() => undefined);
  await clock.advance(1000);
  logs.stop();
  await clock.advance(60_000);
  await expect(outcome).rejects.toMatchObject({ code: 'MANAGER_STOPPED', retry: 'useless' });
});
