/** What a seed has drawn before it runs. */
import { Prng } from '@cluster/core';
import { pick } from '../cluster/mix.ts';
import { drawMix, type Mix } from '../placement/mix.ts';
import type { Condition } from './bucket.ts';

export type ActionName = (typeof changes | typeof incidents)[number];

export interface Round {
  readonly action: ActionName;
  /** The condition of the store during the action. */
  readonly store: Condition;
  readonly hasNemesis: boolean;
}

export interface Plan extends Mix {
  readonly everyMs: number;
  readonly keepMs: number;
  /** The mean delay of a message. With slow links, most points meet a transaction that has finished in only some shards. */
  readonly delayMs: number;
  /** The mean pause between two operations. */
  readonly paceMs: number;
  /** How far the wall clock of a node may be off, in either direction. */
  readonly clockStepMs: number;
  /** Whether the cluster forms and archives without shards, and gets them from a rollout. */
  readonly addsShards: boolean;
  readonly rounds: readonly Round[];
}

/** These run under any faults. */
const changes = [
  'work',
  'killUploader',
  'killUploader',
  'pauseUploader',
  'pauseUploader',
  'isolateUploader',
  'restartAll',
  'grow',
  'drain',
  'returnLate',
  'wipeHost',
] as const;
/** These bring their own faults. */
const incidents = [
  'stopStore',
  'stopStore',
  'restoreCluster',
  'restoreCluster',
  'shardOutage',
  'recoverShard',
  'overwriteShard',
  'rollingRestart',
] as const;

export function drawPlan(seed: number): Plan {
  const prng = Prng.fromSeed(seed, 'archive');
  const mix = drawMix(prng);
  const drawRound = (): Round => {
    const store = pick(prng, ['healthy', 'healthy', 'flaky'] as const);
    if (prng.chance(0.35)) return { action: pick(prng, incidents), store, hasNemesis: false };
    return { action: pick(prng, changes), store, hasNemesis: prng.chance(0.4) };
  };
  const rounds = [drawRound()];
  if (prng.chance(0.3)) rounds.unshift({ ...drawRound(), action: pick(prng, changes) });
  const needsHosts = rounds.some(({ action }) => ['shardOutage', 'recoverShard'].includes(action));
  return {
    ...mix,
    voters: 3,
    nodes: needsHosts || prng.chance(0.3) ? 4 : 3,
    replicas:
      !needsHosts && prng.chance(0.25) && !rounds.some(({ action }) => action === 'returnLate') ? 'all' : 3,
    database: prng.chance(0.12) ? 'sqlite' : 'lists',
    heartbeatMs: 400,
    leaveQuorumWaitMs: 5000,
    hasGateway: false,
    hasService: false,
    workloads: [],
    isAged: prng.chance(0.75),
    sendsBatches: prng.chance(0.3),
    // A full disk is a reason to drop entries that the archive needs.
    faultWeights: { ...mix.faultWeights, diskFull: 0 },
    everyMs: pick(prng, [200, 400, 1500]),
    keepMs: pick(prng, [2000, 3000, 8000, 3_600_000]),
    delayMs: pick(prng, [1, 10, 25]),
    paceMs: pick(prng, [100, 250]),
    clockStepMs: pick(prng, [0, 0, 0, 700, 700, 100_000]),
    addsShards: prng.chance(0.1),
    rounds,
  };
}

/** The cheapest cluster, which goes through one action without other faults. */
export const planOf = (action: ActionName, more: Partial<Plan> = {}): Partial<Plan> => ({
  nodes: 3,
  shards: 2,
  replicas: 3,
  database: 'lists',
  isAged: true,
  everyMs: 200,
  keepMs: 2000,
  delayMs: 10,
  paceMs: 100,
  clockStepMs: 0,
  addsShards: false,
  rounds: [{ action, store: 'healthy', hasNemesis: false }],
  ...more,
});
