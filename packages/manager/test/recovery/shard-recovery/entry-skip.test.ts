// The ways out of an entry that ends the process, or never ends.
import type { ClusterError } from '@cluster/core';
import { expect, it } from 'vitest';
import type { ShardRecoveryOptions, ShardRecoveryPlan } from '../../../src/index.ts';
import { BadEntryCluster } from './bad-entry.ts';

const group = 3;

const planOf = ({ cluster }: BadEntryCluster, options: ShardRecoveryOptions): Promise<ShardRecoveryPlan> =>
  cluster.world.settle(cluster.at('n1').planShardRecovery(group, options));

const adviceOn = (bad: BadEntryCluster, skipEntry: number): Promise<string | undefined> =>
  planOf(bad, { skipEntry }).then(
    () => 'not refused',
    ({ advice }: ClusterError) => advice,
  );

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

it('skips one crashing write of a batch, and keeps each write beside it once', async () => {
  const bad = await BadEntryCluster.started(4);
  const { cluster } = bad;
  await bad.supervise(8000);
  const sender = ['n1', 'n2', 'n3', 'n4'].find((name) => !cluster.hostsOf(group).includes(name)) as string;
  const keys = ['b1', 'b2', 'bad', 'b3', 'b4'];
  const acknowledged: string[] = [];
  for (const key of keys)
    cluster
      .at(sender)
      .query(`ADD ${key} 1`, { group, timeoutMs: 120_000 })
      .then(
        () => acknowledged.push(key),
        () => undefined,
      );
  await bad.supervise(20_000);
  await recover(bad, bad.blamed);
  await expectReplicas(bad, 1, undefined);
  const others = keys.filter((key) => key !== 'bad');
  await cluster.until('the other writes are acknowledged', () =>
    others.every((key) => acknowledged.includes(key)),
  );
  for (const name of cluster.hostsOf(group))
    expect(keys.map((key) => cluster.databaseOf(name, group).values.get(key))).toEqual([
      1,
      1,
      undefined,
      1,
      1,
    ]);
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
  bad.powerCycle('n3');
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

it('repairs a replica from a snapshot if its retry has ended the process, and a majority has applied the entry', async () => {
  const bad = await BadEntryCluster.started();
  const { cluster } = bad;
  bad.effect = (name) => (name === 'n2' ? 'crash' : 'none');
  bad.send();
  await bad.supervise(15_000);
  expect(await adviceOn(bad, bad.blamed)).toContain('a second retry repairs it');
  for (let retries = 0; retries < 2; retries++) {
    expect(await cluster.world.settle(cluster.at('n2').retryShard(group))).toBe(true);
    await bad.supervise(8000);
    expect(bad.exits).toHaveLength(4);
  }
  await expectReplicas(bad, 1, 1);
  await cluster.start('n2');
  await cluster.untilReady('n2');
});

it('recovers from a replica that has lost the others while it waited for their snapshot', async () => {
  const bad = await BadEntryCluster.started();
  const { cluster } = bad;
  const retry = (): Promise<boolean> => cluster.world.settle(cluster.at('n2').retryShard(group));
  bad.effect = (name) => (name === 'n2' ? 'crash' : 'none');
  bad.send();
  await bad.supervise(15_000);
  await cluster.queryShard('n1', group, 'ADD a 10');
  await retry();
  await bad.supervise(8000);
  cluster.setLinks(80);
  await retry();
  while (!cluster.warnings.join().includes('MANAGER_REPLICA_CORRUPT')) await cluster.world.pass(5);
  for (const name of ['n1', 'n3']) {
    cluster.world.crash(name);
    for (const path of ['shards', 'shard-3']) cluster.removeDirectory(name, path);
    bad.powerCycle(name);
  }
  bad.effect = () => 'none';
  await bad.supervise(10_000);
  await expect(planOf(bad, { empty: true })).rejects.toThrow('n2');
  await expect(planOf(bad, {})).rejects.toThrow(`n2 is held before entry ${bad.blamed}`);
  expect(await retry()).toBe(true);
  await cluster.world.settle(cluster.at('n1').recoverShard(await planOf(bad, {})));
  await expectReplicas(bad, 11, 1);
});

const nodes = ['n1', 'n2', 'n3'];

/** Writes that have been committed in a row, and stop every replica again after a restart. */
async function inARow(count: number, effect: BadEntryCluster['effect']): Promise<BadEntryCluster> {
  const bad = await BadEntryCluster.started();
  // A node's first write opens a session, which a stuck shard would not apply.
  for (const name of nodes) await bad.cluster.queryShard(name, group, 'ADD sessions 1');
  bad.effect = effect;
  await bad.sendInARow(count);
  for (const name of nodes) bad.powerCycle(name);
  await bad.supervise(15_000);
  return bad;
}

/** Skips an entry under the supervisor. @returns the error message, or `done`, or null if the coordinator has died. */
async function skipSupervised(bad: BadEntryCluster, skipEntry: number, via = 'n3'): Promise<string | null> {
  const manager = bad.cluster.at(via);
  let outcome: string | null = null;
  void manager
    .planShardRecovery(group, { skipEntry })
    .then((plan) => manager.recoverShard(plan, { skipEntry }))
    .then(
      () => (outcome = 'done'),
      (error: Error) => (outcome = error.message),
    );
  for (let left = 20; left > 0; left--) if (outcome === null) await bad.supervise(1000);
  await bad.supervise(6000);
  return outcome;
}

it('skips three crashing entries in a row, at one more exit each', async () => {
  const bad = await inARow(3, () => 'crash');
  const [exits, first] = [bad.exits.length, bad.blamed];
  expect(await skipSupervised(bad, first)).not.toBe('done');
  expect(await adviceOn(bad, first)).toContain(`is held before entry ${bad.blamed}`);
  await expect(planOf(bad, {})).rejects.toThrow(`is held before entry ${bad.blamed}`);
  expect(await skipSupervised(bad, bad.blamed)).not.toBe('done');
  expect(await skipSupervised(bad, bad.blamed)).toBe('done');
  expect([bad.indexes.size, bad.exits.length - exits]).toEqual([3, 2]);
  await expectReplicas(bad, 1, undefined);
});

it('skips two endless entries in a row', async () => {
  const bad = await inARow(2, () => 'hang');
  const killUntilNamed = async (names: readonly string[]): Promise<void> => {
    for (const before = bad.blamed; Object.is(bad.blamed, before); await bad.supervise(4000))
      for (const name of names) bad.powerCycle(name);
  };
  await killUntilNamed(nodes);
  const { source } = await planOf(bad, { skipEntry: bad.blamed });
  expect(await skipSupervised(bad, bad.blamed)).toContain('If an entry never ends, skip that one too');
  await killUntilNamed([source.nodeId]);
  expect(await skipSupervised(bad, bad.blamed)).toBe('done');
  await expectReplicas(bad, 1, undefined);
});

it.each([5, 30, 45, 80])(
  'skips the second entry although the power fails %i ms into the skip',
  async (ms) => {
    const bad = await inARow(2, () => 'crash');
    await skipSupervised(bad, bad.blamed);
    const skipEntry = bad.blamed;
    bad.cluster.world.after(ms, () => nodes.forEach((name) => bad.powerCycle(name)));
    await skipSupervised(bad, skipEntry);
    await skipSupervised(bad, skipEntry);
    await expectReplicas(bad, 1, undefined);
  },
);

it('gets past two entries of which the first stops only one replica', async () => {
  const bad = await inARow(2, () => 'hang');
  const { index: first } = bad;
  bad.effect = (name, index) => (index === first && name !== 'n1' ? 'none' : 'crash');
  for (const name of nodes) bad.powerCycle(name);
  await bad.supervise(15_000);
  const second = Math.max(...bad.indexes);
  expect(await adviceOn(bad, second)).toContain(`--skip-entry ${first}`);
  await skipSupervised(bad, first);
  expect(await skipSupervised(bad, second)).toBe('done');
  await expectReplicas(bad, 1, 1);
});

it('recovers from the replica that has applied the later of two entries', async () => {
  const bad = await inARow(2, () => 'hang');
  const { index: first } = bad;
  bad.effect = (name, index) => (name === 'n3' || (name === 'n2' && index === first) ? 'none' : 'crash');
  for (const name of nodes) bad.powerCycle(name);
  await bad.supervise(15_000);
  const second = Math.max(...bad.indexes);
  expect(await adviceOn(bad, first)).toContain(`--skip-entry ${second}`);
  expect(await skipSupervised(bad, second)).toBe('done');
  await expectReplicas(bad, 1, 2);
});
