// The ways out of an entry that ends the process, or never ends.
import { expect, it } from 'vitest';
import type { ShardRecoveryOptions, ShardRecoveryPlan } from '../../../src/index.ts';
import { BadEntryCluster } from './bad-entry.ts';

const group = 3;

const planOf = ({ cluster }: BadEntryCluster, options: ShardRecoveryOptions): Promise<ShardRecoveryPlan> =>
  cluster.world.settle(cluster.at('n1').planShardRecovery(group, options));

const recover = async (bad: BadEntryCluster, skipEntry: number): Promise<ShardRecoveryPlan> =>
  bad.cluster.world.settle(
    bad.cluster.at('n1').recoverShard(await planOf(bad, { skipEntry }), { skipEntry }),
  );

async function expectReplicas(
  { cluster }: BadEntryCluster,
  a: number,
  bad: number | undefined,
): Promise<void> {
  expect(await cluster.queryShard('n2', group, 'GET a')).toBe(a);
  await cluster.queryShard('n2', group, 'ADD after 1');
  const valuesOf = (name: string): ReadonlyMap<string, number> => cluster.databaseOf(name, group).values;
  await cluster.until(
    'three replicas have caught up',
    () => cluster.hostsOf(group).filter((name) => valuesOf(name).has('after')).length === 3,
  );
  for (const name of cluster.hostsOf(group))
    expect([valuesOf(name).get('a'), valuesOf(name).get('bad')]).toEqual([a, bad]);
}

it('skips a crashing entry, and only the one that a replica is stopped at', async () => {
  const bad = await BadEntryCluster.started();
  bad.send();
  await bad.supervise(15_000);
  const { blamed } = bad;
  await expect(planOf(bad, {})).rejects.toThrow(`is held before entry ${blamed}`);
  await expect(planOf(bad, { skipEntry: blamed + 1 })).rejects.toThrow('no reachable replica is stopped at');
  bad.reached.clear();
  expect(await recover(bad, blamed)).toMatchObject({ skip: { index: blamed, appliedOn: [] }, revokes: [] });
  await expectReplicas(bad, 1, undefined);
  expect([...bad.reached]).toEqual([]);
});

it('holds the replicas before an endless entry, which reaches no other host, and skips it after their restarts', async () => {
  const bad = await BadEntryCluster.started(4);
  const { cluster } = bad;
  await bad.supervise(8000);
  const hosts = cluster.hostsOf(group);
  bad.effect = () => 'hang';
  bad.send();
  await bad.supervise(7000);
  const skipEntry = bad.index;
  const drain = cluster.at('n1').removeNode(hosts.at(-1) as string, { timeoutMs: 8000 });
  await cluster.outcome(drain);
  await cluster.world.settle(cluster.at('n1').cancelDrain(hosts.at(-1) as string));
  expect(cluster.hostsOf(group)).toEqual(hosts);
  const plan = await planOf(bad, { skipEntry });
  expect(plan.skip).toEqual({ index: skipEntry, appliedOn: [], runningOn: hosts });
  // The log grows between the plan and its confirmation.
  expect(await cluster.queryShard('n1', group, 'ADD late 1', 500)).toMatch(/^MANAGER_/);
  await expect(cluster.world.settle(cluster.at('n1').recoverShard(plan, { skipEntry }))).rejects.toThrow(
    'Restart those nodes',
  );
  bad.reached.clear();
  for (const name of hosts) {
    await cluster.start(name);
    await cluster.untilReady(...hosts);
  }
  await recover(bad, skipEntry);
  await expectReplicas(bad, 1, undefined);
  expect([...bad.reached]).toEqual([]);
});

it('recovers from the replica that has applied the entry', async () => {
  const bad = await BadEntryCluster.started();
  bad.effect = (name) => (name === 'n3' ? 'none' : 'crash');
  bad.send();
  await bad.supervise(15_000);
  expect(await recover(bad, bad.blamed)).toMatchObject({
    source: { nodeId: 'n3' },
    skip: { appliedOn: ['n3'] },
  });
  await expectReplicas(bad, 1, 1);
});

it('skips nothing while the database of a host that has applied the entry has not opened', async () => {
  const bad = await BadEntryCluster.started();
  const { cluster } = bad;
  bad.effect = (name) => (name === 'n3' ? 'none' : 'crash');
  bad.send();
  await bad.supervise(15_000);
  cluster.opens = (name, opened) => name !== 'n3' || opened !== group;
  cluster.world.crash('n3');
  cluster.world.restart('n3');
  cluster
    .at('n3')
    .start()
    .catch(() => undefined);
  await bad.supervise(5000);
  await expect(planOf(bad, { skipEntry: bad.blamed })).rejects.toThrow('the database of n3 has not opened');
});

it('replaces no held replica, and applies its entry after a retry', async () => {
  const bad = await BadEntryCluster.started(4);
  const { cluster } = bad;
  await bad.supervise(8000);
  const hosts = cluster.hostsOf(group);
  const victim = hosts.at(-1) as string;
  bad.effect = (name) => (name === victim ? 'crash' : 'none');
  bad.send();
  await bad.supervise(30_000);
  expect(bad.exits).toEqual([victim, victim, victim]);
  expect(cluster.hostsOf(group)).toEqual(hosts);
  await expect(planOf(bad, { skipEntry: bad.blamed })).rejects.toThrow('a majority has applied');
  bad.effect = () => 'none';
  expect(await cluster.world.settle(cluster.at(victim).retryShard(4))).toBe(false);
  expect(await cluster.world.settle(cluster.at(victim).retryShard(group))).toBe(true);
  await cluster.until(
    'it has applied the entry',
    () => cluster.databaseOf(victim, group).values.get('bad') === 1,
  );
});
