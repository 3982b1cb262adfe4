// The trace of whole nodes is enough to reproduce what bootstrap has sent and stored.
import { decodeTrace, encodeTrace, replay, type TraceCheckpoint, type TraceRecord } from '@cluster/core';
import { World } from '@cluster/sim';
import { expect, it } from 'vitest';
import { BootstrapCore } from '../../../src/topology/bootstrap/bootstrap-core.ts';
import { SimulatedCluster } from '../../simulated-cluster.ts';

class TracedCluster extends SimulatedCluster {
  protected override createWorld(): World {
    return new World({ seed: 7, trace: true });
  }
}

const createCore = (nodeId: string): BootstrapCore =>
  new BootstrapCore(
    {
      nodeId,
      settings: { hasVoterList: false, mayPropose: true, expect: 3, isStored: true },
      timings: { settleMs: 250, discoveryMs: 5000, pollMs: 1000 },
      mustDiscover: false,
      isNew: true,
      knownPeers: [],
      stored: { holders: [], fencedBy: [], term: 0 },
    },
    { log: null, peers: [], hasJoined: false, hasAskedSeeds: false, isAlone: false, isJoining: false },
  );

const names = ['n1', 'n2', 'n3', 'n4'];
const cluster = new TracedCluster(...names);
await cluster.startAll(names, { voters: { expect: 3 } });
await cluster.query('n1', 'SET key 1');
await cluster.world.pass(12_000);
const recorded = (): TraceRecord[] =>
  cluster.world.records.filter((record) => 'core' in record && record.core === 'bootstrap');
const { records } = decodeTrace(encodeTrace(recorded()));

it('replays a trace, including the stored holders', () => {
  const voters = cluster.voters('n1').split(',');
  expect(voters).toHaveLength(3);
  for (const name of names) {
    const { core, divergence } = replay(records, name, 'bootstrap', () => createCore(name));
    expect(divergence).toBeNull();
    expect([core.state, core.data.durableHolders.toSorted()]).toEqual(
      voters.includes(name) ? ['member.serving', []] : ['waiting.following', voters],
    );
  }
});

it.each(names)('%s continues from a checkpoint after every step', (name) => {
  let { state } = records.find((one) => one.kind === 'checkpoint' && one.node === name) as TraceCheckpoint;
  for (const step of records) {
    if (step.kind !== 'step' || step.node !== name) continue;
    const [core, effects]: [BootstrapCore, unknown[]] = [createCore(name), []];
    core.restore(state);
    core.handle(step.input as never, step.t, { observer: null, emit: (one) => void effects.push(one) });
    expect(effects).toEqual(step.effects);
    state = core.checkpoint();
  }
});

it('records no step while the cluster is idle', async () => {
  const { length } = recorded();
  await cluster.world.pass(21_000);
  expect(recorded()).toHaveLength(length);
});
