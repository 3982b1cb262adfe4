// A stalled archive is reported by every node.
import { expect, it } from 'vitest';
import { MemoryArchiveStore } from '../../../src/recovery/archive/store.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const [voters, all] = [
  ['n1', 'n2', 'n3'],
  ['n1', 'n2', 'n3', 'gateway'],
];

class FailingStore extends MemoryArchiveStore {
  isDown = false;

  override put(...call: Parameters<MemoryArchiveStore['put']>): Promise<void> {
    return this.isDown ? Promise.reject(new Error('the bucket is gone')) : super.put(...call);
  }
}

async function start(store: FailingStore): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(...all);
  const config = { voters, join: cluster.seeds(...voters), backups: { to: store, everyMs: 1000 } };
  cluster.hasShard = false;
  cluster.createOptions = () => ({ config });
  for (const name of all) await cluster.start(name);
  await cluster.untilReady(...all);
  expect(await cluster.query('n1', 'SET key 1')).toBe('ok');
  return cluster;
}

const ageAt = (cluster: SimulatedCluster, name: string): number =>
  Number(/^cluster_backup_age_seconds (.*)/m.exec(cluster.at(name).prometheus())?.[1]);

async function expectCurrent(cluster: SimulatedCluster): Promise<void> {
  for (const name of all) {
    expect(await cluster.failing(name)).toEqual({});
    expect(ageAt(cluster, name)).toBeLessThan(5);
  }
}

async function expectStale(
  cluster: SimulatedCluster,
  names: readonly string[],
  cause: string,
): Promise<void> {
  for (const name of names) {
    expect((await cluster.failing(name))['backups']).toContain(cause);
    expect(ageAt(cluster, name)).toBeGreaterThan(12);
  }
}

it('a store that has never worked fails the check, but not readiness, until it works', async () => {
  const store = Object.assign(new FailingStore(), { isDown: true });
  const cluster = await start(store);
  await cluster.world.pass(16_000);
  await expectStale(cluster, all, 'the bucket is gone');
  for (const name of all) expect(await cluster.isReady(name)).toBe(true);
  expect((await cluster.world.settle(cluster.at('gateway').status())).backups).toMatchObject({
    pointMs: null,
  });
  store.isDown = false;
  await cluster.world.pass(40_000);
  await expectCurrent(cluster);
});

it('an idle archive is current, and one without an uploader is stale', async () => {
  const cluster = await start(new FailingStore());
  await cluster.world.pass(20_000);
  await expectCurrent(cluster);
  for (const name of ['n1', 'n2']) cluster.world.crash(name);
  await cluster.world.pass(16_000);
  await expectStale(cluster, ['n3', 'gateway'], 'No node is uploading');
});
