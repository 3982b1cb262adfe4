import { World } from '@cluster/sim';
import { expect, test } from 'vitest';
import { SimulatedCluster } from '../../simulated-cluster.ts';

const names = ['a', 'b', 'c'];

class TracedCluster extends SimulatedCluster {
  protected override createWorld(): World {
    return new World({ seed: 7, trace: true });
  }

  get failures(): readonly object[] {
    return this.world.records.flatMap((one) =>
      one.kind === 'step' && one.input.type === 'FAILURE' ? [one.input] : [],
    );
  }
}

async function started<Cluster extends SimulatedCluster>(cluster: Cluster): Promise<Cluster> {
  cluster.hasShard = false;
  await cluster.startAll(names, { voters: names });
  await cluster.untilReady(...names);
  return cluster;
}

async function loseLocks(cluster: SimulatedCluster): Promise<void> {
  await cluster.world.settle(cluster.at('a').locks.acquire('report'));
  const { signal } = await cluster.world.settle(cluster.at('a').locks.acquire('export'));
  for (const name of ['b', 'c']) cluster.world.crash(name);
  await cluster.until('the locks are lost', () => signal.aborted);
}

test('each lock that is lost with the quorum is recorded with its node and reason', async () => {
  const cluster = await started(new TracedCluster(...names));
  await loseLocks(cluster);
  for (const subject of ['report', 'export'])
    expect(cluster.failures).toContainEqual({
      type: 'FAILURE',
      what: 'lock lost',
      machine: 'leases.lock',
      code: 'MANAGER_LEASE_LOST',
      nodeId: 'a',
      subject,
      reason: 'the node lease lapsed: no lease heartbeat was acknowledged within the TTL',
    });
});

test('the majority records which partitioned node lost its lease', async () => {
  const cluster = await started(new TracedCluster(...names));
  await cluster.world.settle(cluster.at('a').locks.acquire('report'));
  cluster.world.perform({ type: 'partition', sides: [['a'], ['b', 'c']] });
  await cluster.world.settle(cluster.at('b').locks.acquire('report'));
  expect(cluster.failures).toMatchObject(
    ['node lease lapsed', 'lock lost', 'node lease revoked'].map((what) => ({ what, nodeId: 'a' })),
  );
});

test('a leader election loses no lock', async () => {
  const cluster = await started(new SimulatedCluster(...names));
  const leader = await cluster.world.settle(cluster.at('a').leadership.waitForLeader());
  const lock = await cluster.world.settle(cluster.at(leader === 'a' ? 'b' : 'a').locks.acquire('report'));
  cluster.world.crash(leader);
  await cluster.world.pass(8000);
  expect([lock.isHeld(), cluster.warnings.filter((line) => line.includes('lock'))]).toEqual([true, []]);
});

test('lost locks log one warning, also without a trace', async () => {
  const cluster = await started(new SimulatedCluster(...names));
  await loseLocks(cluster);
  expect(cluster.warnings.filter((line) => /lock|lease/.test(line))).toEqual(['a: lock lost']);
});

test('a node that leaves while it holds a lock records no failure and logs no warning', async () => {
  const cluster = await started(new TracedCluster(...names));
  await cluster.world.settle(cluster.at('a').locks.acquire('report'));
  await cluster.leave('a');
  await cluster.world.pass(6000);
  expect(cluster.failures).toEqual([]);
  expect(cluster.warnings.filter((line) => /lock|lease|fail/.test(line))).toEqual([]);
});

test.each([
  { hook: () => Promise.reject(new Error('token=hunter2')), reason: /^the restart hook failed$/ },
  { hook: () => Promise.resolve(), reason: /^the node did not return in time: \w+/ },
])('a rolling restart that halts names the node: $reason', async ({ hook, reason }) => {
  const cluster = await started(new TracedCluster(...names));
  let nodeId = '';
  const restart = ({ id }: { readonly id: string }): Promise<void> => {
    nodeId = id;
    return hook();
  };
  const { code } = await cluster.outcome(cluster.at('a').rollingRestart({ restart, timeoutMs: 2000 }));
  expect(cluster.failures).toMatchObject([
    { what: 'rolling restart halted', code, nodeId, reason: expect.stringMatching(reason) },
  ]);
  expect(cluster.warnings.filter((line) => line.includes('restart'))).toEqual(['a: rolling restart halted']);
});
