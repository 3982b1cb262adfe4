// What `manager.discovery` records at whole nodes.
import { decodeTrace, encodeTrace, MachineCore, replay, type TraceStep } from '@cluster/core';
import { World } from '@cluster/sim';
import { expect, it } from 'vitest';
import { discoveryMachine } from '../../../src/machines.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

class TracedCluster extends SimulatedCluster {
  override hasShard = false;

  protected override createWorld(): World {
    return new World({ seed: 7, trace: true });
  }

  steps(core: string): TraceStep[] {
    return this.world.records.filter((one): one is TraceStep => one.kind === 'step' && one.core === core);
  }

  failures(): unknown[] {
    const inputs = this.steps('world').map(({ input }) => input as { machine?: string; what?: string });
    return [
      ...new Set(inputs.filter(({ machine }) => machine === discoveryMachine.id).map(({ what }) => what)),
    ];
  }

  /** The state that the encoded trace leads to. */
  replayed(name: string): string {
    const recorded = this.world.records.filter((one) => 'core' in one && one.core === 'discovery');
    const { records } = decodeTrace(encodeTrace(recorded));
    const { core, divergence } = replay(records, name, 'discovery', () => new MachineCore(discoveryMachine));
    return divergence === null ? core.state : `diverged: ${JSON.stringify(divergence)}`;
  }
}

async function voterAndGateway(): Promise<TracedCluster> {
  const cluster = new TracedCluster('a', 'b');
  await cluster.start('a', { voters: ['a'] });
  await cluster.start('b', { voters: [], join: cluster.seeds('a') });
  await cluster.untilReady('a', 'b');
  await cluster.world.pass(2000);
  return cluster;
}

it('records no step and no failure while the cluster is idle, or after the node has left', async () => {
  const cluster = await voterAndGateway();
  const stepsIn = async (durationMs: number): Promise<TraceStep[]> => {
    const { length } = cluster.steps('discovery');
    await cluster.world.pass(durationMs);
    return cluster.steps('discovery').slice(length);
  };
  expect(cluster.replayed('b')).toBe('seeds.settled | voters.settled');
  expect(await stepsIn(21_000)).toEqual([]);
  await cluster.world.settle(cluster.at('b').leave());
  await cluster.world.pass(6000);
  expect(await stepsIn(21_000)).toEqual([]);
  expect(cluster.failures()).toEqual([]);
});

it('records and replays the search for a lost voter', async () => {
  const cluster = await voterAndGateway();
  await cluster.leave('a');
  await cluster.world.pass(3000);
  expect(cluster.replayed('b')).toMatch(/^seeds\.settled \| voters\.lost\./);
  expect(cluster.failures()).toEqual(['voters unreachable']);
  await cluster.start('a');
  await cluster.world.pass(12_000);
  expect(cluster.replayed('b')).toBe('seeds.settled | voters.settled');
});

it('records a refusal, with the attempt as its cause', async () => {
  const cluster = new TracedCluster('a', 'x');
  await cluster.start('x', { voters: ['x'], clusterName: 'other' });
  await cluster.start('a', { voters: [], join: cluster.seeds('x') });
  await cluster.world.pass(1000);
  expect(cluster.replayed('a')).toBe('seeds.refused | voters.settled');
  expect(cluster.failures()).toEqual(['seeds refused']);
  const [attempt, refusal] = cluster.steps('discovery').slice(-2);
  expect([attempt?.effects, refusal?.cause]).toEqual([[{ type: 'joinCluster' }], attempt?.seq]);
});

it('continues the search for the seeds after a joinCluster() of the application has overlapped a retry', async () => {
  const cluster = new SimulatedCluster('a', 'b', 'down');
  await cluster.start('a', { voters: { expect: 3 }, join: cluster.seeds('b'), joinTimeoutMs: 8000 });
  await cluster.until('the application to join in a pause', async () => {
    const { code } = await cluster.outcome(cluster.at('a').joinCluster(cluster.seeds('down')));
    return code !== 'MANAGER_JOIN_IN_PROGRESS';
  });
  await cluster.start('b', { voters: { expect: 3 } });
  await cluster.world.pass(20_000);
  expect(
    cluster
      .at('a')
      .getClusterMembers()
      .map(({ id }) => id)
      .toSorted(),
  ).toEqual(['a', 'b']);
});
