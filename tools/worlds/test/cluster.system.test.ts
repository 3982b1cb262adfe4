import { expect, test } from 'vitest';
import { buildCluster } from '../src/cluster/build.ts';
import type { Procedure } from '../src/cluster/procedures.ts';

const { drawBasicPlan, drawGrowingPlan, runCluster } = await buildCluster();

// Small clusters, which are cheap. In 612, the first transaction of the cluster comes while a voter is down.
test.each([612, 1202, 1561])('whole nodes keep every invariant in seed %i', async (seed) => {
  const { world } = await runCluster(seed, false, drawBasicPlan(seed));
  expect(world.broke).toBeNull();
  expect(world.counters.get('statements')).toBeGreaterThan(0);
  expect(world.counters.get('replicasRead')).toBeGreaterThan(0);
});

test.each([
  [173, 'loseUsedMajority'],
  [181, 'loseUnusedMajority'],
])("the README's form keeps every invariant in seed %i", async (seed, incident) => {
  const { world } = await runCluster(seed);
  expect([world.broke, world.counters.get(incident)]).toEqual([null, 1]);
});

test.each([2, 3])('a cluster that grows under faults keeps every invariant in seed %i', async (seed) => {
  const { world } = await runCluster(seed, false, drawGrowingPlan(seed));
  expect([world.broke, world.counters.get('grow'), world.counters.get('nemesis')]).toEqual([null, 1, 1]);
});

test('whole nodes keep every invariant while they shed Low writes under faults', async () => {
  let displaced = 0;
  // Not every seed displaces a write.
  for (let seed = 612; seed < 620 && displaced === 0; seed++) {
    const { world } = await runCluster(seed, false, {
      ...drawBasicPlan(612),
      priorities: 'shed',
      hasService: true,
      thinkMs: 500,
      faultWeights: { crash: 1, partition: 1 },
      rounds: [{ actions: ['rollingRestart'], test: 'nemesis' }],
    });
    expect(world.broke).toBeNull();
    displaced = world.counters.get('displaced') ?? 0;
  }
  expect(displaced).toBeGreaterThan(0);
});

const retireVoter: Procedure = async (operator) => {
  const status = await operator.whenReady(1);
  if (status !== null) await operator.votersIn(status)[0]?.shutDown();
};

test('a reset of the control store completes although a voter has left for good', async () => {
  const { world } = await runCluster(612, false, {
    ...drawBasicPlan(612),
    form: 'listed',
    nodes: 3,
    voters: 3,
    leaveQuorumWaitMs: 0,
    workloads: ['statements', 'locks'],
    rounds: [{ actions: [retireVoter, 'resetControlStore'], test: null }],
  });
  expect([world.broke, world.counters.get('replaceLostVoter')]).toEqual([null, 1]);
});

const removeVoter: Procedure = async (operator) => {
  const status = await operator.whenReady(1);
  const [voter] = status === null ? [] : operator.votersIn(status);
  await voter?.shutDown();
  if (voter) await operator.anyMember().call((manager) => manager.removeNode(voter.name));
};

test.each([
  ['a voter of the old one has left for good', retireVoter],
  ['the only spare of the old one has been promoted', removeVoter],
])('an empty cluster is bootstrapped although %s', async (_, before) => {
  const { world } = await runCluster(612, false, {
    ...drawBasicPlan(612),
    form: 'expect',
    nodes: 3,
    voters: 3,
    replaceAfterMs: 60_000,
    leaveQuorumWaitMs: 0,
    workloads: ['statements'],
    rounds: [{ actions: [before, 'bootstrapAgain'], test: null }],
  });
  expect([world.broke, world.counters.get('bootstrapAgain')]).toEqual([null, 1]);
});

test('a seed runs the same way each time', async () => {
  const [first, second] = [await runCluster(27), await runCluster(27)];
  expect(second.timeline).toEqual(first.timeline);
  expect(second.world.digest).toBe(first.world.digest);
});
