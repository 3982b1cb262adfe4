/** What a seed has drawn before it runs. */
import { Prng } from '@cluster/core';
import { pick } from '../cluster/mix.ts';
import { drawMix, type Mix } from '../placement/mix.ts';

const actions = ['work', 'restartAll', 'wipeHost', 'drain'] as const;

export interface Round {
  readonly action: (typeof actions)[number];
  readonly hasNemesis: boolean;
}

export interface Plan extends Mix {
  readonly limits: {
    readonly retentionMs: number;
    readonly keysMax: number;
    readonly resultBytesMax: number;
  };
  readonly rounds: readonly Round[];
}

export function drawPlan(seed: number): Plan {
  const prng = Prng.fromSeed(seed, 'engine');
  const mix = drawMix(prng);
  const drawRound = (): Round => {
    const action = pick(prng, actions);
    return { action, hasNemesis: action === 'work' || (action !== 'wipeHost' && prng.chance(0.5)) };
  };
  return {
    ...mix,
    voters: 3,
    nodes: 3,
    shards: 2,
    replicas: pick(prng, [3, 3, 'all'] as const),
    heartbeatMs: 400,
    leaveQuorumWaitMs: 5000,
    hasGateway: false,
    hasService: false,
    workloads: [],
    isAged: prng.chance(0.8),
    faultWeights: { ...mix.faultWeights, diskFull: 0 },
    limits: {
      retentionMs: pick(prng, [4000, 86_400_000]),
      keysMax: pick(prng, [6, 1_000_000]),
      resultBytesMax: pick(prng, [600, 1_000_000]),
    },
    rounds: [drawRound(), drawRound()],
  };
}
