/** What a seed has drawn before it runs. It does not depend on the code under test, so a sweep can skip the seeds that cannot matter to it. */
import { Prng } from '@cluster/core';
import { backup, disasters } from './disaster-recovery.ts';
import { incidents } from './incidents.ts';
import { drawMix, type Mix, pick, sample } from './mix.ts';
import { procedures } from './procedures.ts';

const planned = { ...procedures, backup };
const unplanned = { ...incidents, ...disasters };
export const actions = { ...planned, ...unplanned };
export type Action = keyof typeof actions;

/** Some planned changes, or one incident. */
export interface Round {
  readonly actions: readonly Action[];
  /** `nemesis`: its faults strike meanwhile. `kill`: afterwards one node is killed, if the cluster reports that it tolerates that. */
  readonly test: 'nemesis' | 'kill' | null;
}

export interface Plan extends Mix {
  readonly rounds: readonly Round[];
}

export function drawPlan(seed: number): Plan {
  const prng = Prng.fromSeed(seed, 'plan');
  const mix = drawMix(prng);
  const changes = sample(prng, Object.keys(planned) as Action[], prng.between(1, 3));
  const drawRound = (): Round =>
    prng.chance(0.45)
      ? { actions: [pick(prng, Object.keys(unplanned) as Action[])], test: null }
      : {
          actions: Array.from({ length: prng.between(1, 3) }, () => pick(prng, changes)),
          test: pick(prng, ['nemesis', 'nemesis', 'kill', null] as const),
        };
  return { ...mix, rounds: Array.from({ length: prng.between(2, 3) }, drawRound) };
}
