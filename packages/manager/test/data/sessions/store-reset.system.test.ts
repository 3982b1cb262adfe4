import { decode } from '@cluster/sim/testing';
import { expect, it } from 'vitest';
import { serveCounters } from '../../roles/every-role.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const voters = ['n1', 'n2', 'n3'];

it('a node that stays up while the control store is reset finds the new owners of the sessions', async () => {
  const cluster = new SimulatedCluster(...voters, 'gateway');
  const call = async (): Promise<string> =>
    decode(
      await cluster.world.settle(
        cluster.at('gateway').sessions.call('cart', new Uint8Array(), { timeoutMs: 30_000 }),
      ),
    );
  await cluster.startAll([...voters, 'gateway'], { voters });
  for (const id of [...voters, 'gateway']) serveCounters(cluster.at(id));
  await cluster.untilReady(...voters);
  // So that the revisions of the slots are higher than those of the new store.
  for (let key = 0; key < 100; key++)
    await cluster.world.settle(cluster.at('n1').locks.once('job', key, () => undefined));
  await cluster.start('n1');
  serveCounters(cluster.at('n1'));
  await cluster.world.pass(10_000);
  expect([await call(), await call()]).toEqual(['1', '2']);

  for (const id of voters) cluster.world.crash(id);
  for (const id of voters) {
    cluster.removeDirectory(id, 'records');
    await cluster.start(id);
    serveCounters(cluster.at(id));
  }
  await cluster.untilReady(...voters);
  await cluster.world.pass(20_000);
  const { sessions } = cluster.at('gateway');
  const ids = Array.from({ length: 20 }, (_, at) => `new-${at}`);
  const responses = await cluster.world.settle(
    Promise.all(ids.map((id) => sessions.call(id, new Uint8Array()))),
  );
  expect(responses.map(decode)).toEqual(ids.map(() => '1'));
});

it('a new control store grants no lock while a node that stayed up still holds it', async () => {
  const cluster = new SimulatedCluster('n1', 'gateway');
  await cluster.startAll(['n1', 'gateway'], { voters: ['n1'] });
  await cluster.untilReady('n1');
  const old = await cluster.world.settle(cluster.at('gateway').locks.acquire('job'));
  await cluster.world.pass(2000);

  cluster.world.crash('n1');
  cluster.removeDirectory('n1', 'records');
  await cluster.start('n1');
  expect(old.isHeld()).toBe(true);
  const granted = cluster.at('n1').locks.acquire('job', { timeoutMs: 30_000 });
  expect(await cluster.world.settle(granted.then(() => old.isHeld()))).toBe(false);
});
