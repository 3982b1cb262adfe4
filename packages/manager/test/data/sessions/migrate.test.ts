import { slotOf } from '@cluster/sessions/support';
import { encode } from '@cluster/sim/testing';
import { expect, onTestFinished, test } from 'vitest';
import { ManagerCluster } from '../../manager-cluster.ts';

test('migrate() completes although the rebalancing moves the slot away again at once', async () => {
  const cluster = new ManagerCluster();
  onTestFinished(async () => {
    await Promise.all([...cluster.nodes.values()].map(({ manager }) => manager.stop()));
  });
  const serve = async (nodeId: string) =>
    (await cluster.start(nodeId)).sessions.serve(() => ({ handle: async (request) => request }));
  await serve('a');
  await cluster.clock.advance(3000);
  const { sessions } = cluster.manager('a');
  // The rebalancing begins with the lowest slot.
  const id = Array.from({ length: 10_000 }, (_, i) => `s${i}`).find((one) => slotOf(one) === 0) as string;
  await cluster.ended(sessions.call(id, encode('open')));
  await serve('b');
  await cluster.clock.advance(1000);
  cluster.commitMs = 5;
  const ownerOf = async () => (await cluster.ended(sessions.get(id))).value?.ownerId;
  for (let i = 0; i < 1000 && (await ownerOf()) !== 'b'; i++) await cluster.clock.advance(50);
  expect(await ownerOf()).toBe('b');

  const migrated = sessions.migrate(id, 'a', { timeoutMs: 1000 });
  expect((await cluster.ended(migrated)).value).toMatchObject({ sessionId: id, ownerId: 'a' });
  await cluster.clock.advance(200);
  expect(await ownerOf()).toBe('b');
});
