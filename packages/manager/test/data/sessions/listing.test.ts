import { expect, test } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

test('list() and get() continue with the new owners when the one that they wait for has failed', async () => {
  const voters = ['n1', 'n2', 'n3'];
  const cluster = new SimulatedCluster(...voters);
  const { world } = cluster;
  cluster.hasShard = false;
  await cluster.startAll(voters, { voters });
  for (const id of voters) cluster.at(id).sessions.serve(() => ({ handle: (request) => request }));
  await cluster.untilReady(...voters);
  const { sessions } = cluster.at('n1');
  for (const [sessionId, owner] of [
    ['kept', 'n2'],
    ['lost', 'n3'],
  ] as const) {
    await world.settle(sessions.call(sessionId, new Uint8Array(1)));
    await world.settle(sessions.migrate(sessionId, owner));
    await world.settle(sessions.call(sessionId, new Uint8Array(1)));
  }

  world.pause('n3');
  const options = { timeoutMs: 30_000 };
  const [listed, found] = await world.settle(
    Promise.all([sessions.list(options), sessions.get('lost', options)]),
  );
  expect(listed).toContainEqual(expect.objectContaining({ sessionId: 'kept' }));
  expect([found, ...listed].filter((session) => session?.ownerId === 'n3')).toEqual([]);
});
