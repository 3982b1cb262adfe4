// Each search replays seeds that are known to find its planted bug.
// @module-tag fixed-seeds
import { describe, expect, test } from 'vitest';
import { buildCluster } from '../src/cluster/build.ts';
import { type ClusterMutant, clusterMutants } from '../src/cluster/mutants.ts';
import type { Plan } from '../src/cluster/plan.ts';
import type { Procedure } from '../src/cluster/procedures.ts';

/** A seed that has found each bug. When the nodes' timing changes, the search continues from there. */
const recordedSeeds: Readonly<Record<string, number>> = {
  failedLogForgotten: 198,
  emptyClusterWins: 4477,
  stagingWins: 737,
  backupsMixed: 378,
  readyWithoutVote: 7231,
  controlStoreIgnored: 400,
  recoveryNotAdvised: 69,
  corruptPageAdopted: 2641,
  leaversNotReplaced: 2978,
  removedBeforePromotion: 2740,
  cutOffSpareReady: 2013,
  seedNotRedialed: 9,
  neverStartsOver: 43,
  usedClusterStartsOver: 9,
  indexesReused: 86,
  startingSeemsOld: 172,
  foundersGuessed: 4060,
  shardsNotRecovered: 38,
  sessionsUnbound: 67,
  rollbackRejected: 67,
  lockOutlivesVoters: 20,
  formerVoterBlocks: 58,
  electionsResetDowntime: 44_017,
  revokedNodeListed: 1979,
};
const runsMax = 40;

const fixed = await buildCluster();

async function findSeed(mutant: ClusterMutant, first: number): Promise<number | null> {
  const planted = await buildCluster(mutant);
  for (let [seed, runs] = [first, 0]; runs < runsMax; seed++) {
    if (!mutant.needs(planted.drawPlan(seed))) continue;
    runs++;
    const { broke } = (await planted.runCluster(seed)).world;
    if (broke === null || !mutant.breaks.includes(broke.invariant)) continue;
    // Otherwise the seed has found something else.
    if ((await fixed.runCluster(seed)).world.broke === null) return seed;
  }
  return null;
}

test('seed 30342: a node that discards its log does not use the provisional control store of a third node', async () => {
  const { world, timeline } = await fixed.runCluster(30_342, false, fixed.drawBasicPlan(30_342));
  expect(world.broke).toBeNull();
  expect(timeline.filter((line) => line.includes('n2 warn: control store was replaced'))).toEqual([]);
}, 900_000);

test('seed 41299: calls back off while the Raft logs of all voters have failed', async () => {
  expect((await fixed.runCluster(41_299)).world.broke).toBeNull();
});

const { searchEnded, ...drawnMutants } = clusterMutants;

// Gossip redials the `join` addresses, which hides this bug in drawn plans. Without them, only the stored addresses reunite the voters.
test('searchEnded is found when all voters leave, and restart without `join`', async () => {
  const restartWithoutSeeds: Procedure = async ({ deployment }) => {
    const machines = deployment.members;
    deployment.disturb();
    await Promise.all(machines.map((machine) => machine.shutDown(true)));
    for (const machine of machines) {
      machine.settings = { ...machine.settings, join: [] };
      machine.start();
    }
  };
  const plan: Plan = {
    ...fixed.drawBasicPlan(1),
    form: 'listed',
    nodes: 3,
    voters: 3,
    shards: 0,
    leaveQuorumWaitMs: 0,
    hasQuorum: false,
    hasStaleJoin: true,
    workloads: ['statements'],
    faultWeights: {},
    rounds: [{ actions: [restartWithoutSeeds], test: null }],
  };
  const planted = await buildCluster(searchEnded);
  expect(searchEnded?.breaks).toContain((await planted.runCluster(1, false, plan)).world.broke?.invariant);
  expect((await fixed.runCluster(1, false, plan)).world.broke).toBeNull();
});

describe('the whole-node simulation finds each planted bug, in a seed that passes without it', () => {
  test.each(Object.entries(drawnMutants))(
    '%s',
    async (name, mutant) => {
      expect(await findSeed(mutant, recordedSeeds[name] ?? 1)).not.toBeNull();
    },
    900_000,
  );
});
