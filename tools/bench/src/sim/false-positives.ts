/**
 * Lifeguard's experiment: some members are slow, and we count the effect on the healthy ones (section V).
 *
 * A slow member is repeatedly blocked for a time D, with an interval I in between: its outgoing and incoming messages are delayed
 * while its timers run. So it declares other members dead. We count every death of a healthy member that a healthy member reports.
 *
 * The paper's blocks last up to 33 s where a suspicion of plain SWIM takes 10 s. Our suspicions take 1 s with plain SWIM and at most
 * 5 s, so the blocks last up to 4 s here.
 */
import { SwimPool } from './pool.ts';

/**
 * Without Lifeguard, and with each of its parts. Plain SWIM uses Lifeguard's lower bound for every suspicion, as in the paper, and
 * trusts every death report; the last variant is what ships.
 */
const plain = {
  healthScoreMax: 1,
  suspicionConfirmations: 0,
  buddySystem: false,
  deathNeedsSuspicion: false,
};
const { healthScoreMax, suspicionConfirmations, buddySystem, deathNeedsSuspicion } = plain;
export const variants = {
  SWIM: plain,
  'LHA-Probe': { suspicionConfirmations, buddySystem, deathNeedsSuspicion },
  'LHA-Suspicion': { healthScoreMax, buddySystem, deathNeedsSuspicion },
  'buddy system': { healthScoreMax, suspicionConfirmations, deathNeedsSuspicion },
  Lifeguard: {},
};
export type Variant = keyof typeof variants;

export interface Experiment {
  readonly size: number;
  readonly slow: number;
  /** Durations for which the slow members are blocked, and unblocked in between; all combinations are run. */
  readonly blockMs: readonly number[];
  readonly intervalMs: readonly number[];
  /** How long the slow members stay slow for each combination. */
  readonly durationMs: number;
  readonly seeds: readonly number[];
}

export interface FalsePositives {
  /** Deaths of healthy members, reported by healthy ones. */
  readonly atHealthy: number;
  /** Reported by any member. */
  readonly atAny: number;
}

export const lifeguardExperiment: Experiment = {
  size: 8,
  slow: 1,
  blockMs: [128, 256, 512, 1024, 2048, 4096],
  intervalMs: [1, 4, 16, 64, 256, 1024, 4096],
  durationMs: 60_000,
  seeds: [1, 2, 3],
};

const settleMs = 10_000;

/** Sums over all pairs of times and all seeds. */
export function falsePositives(experiment: Experiment, variant: Variant): FalsePositives {
  const { seeds, blockMs, intervalMs } = experiment;
  const all = seeds.flatMap((seed) =>
    blockMs.flatMap((block) =>
      intervalMs.map((interval) => runAnomaly(experiment, variant, seed, block, interval)),
    ),
  );
  return {
    atHealthy: all.reduce((sum, one) => sum + one.atHealthy, 0),
    atAny: all.reduce((sum, one) => sum + one.atAny, 0),
  };
}

function runAnomaly(
  { size, slow, durationMs }: Experiment,
  variant: Variant,
  seed: number,
  blockMs: number,
  intervalMs: number,
): FalsePositives {
  const pool = new SwimPool({ seed, size, config: variants[variant] });
  const { world, names } = pool;
  pool.await('a whole pool', () => pool.isWell, 60_000);
  world.runFor(settleMs * world.prng.float());
  const slowOnes = new Set(names.slice(-slow));
  let [atHealthy, atAny] = [0, 0];
  pool.onEvent((observer, { type, member }) => {
    if (type !== 'Dead' || slowOnes.has(member.name)) return;
    atAny++;
    if (!slowOnes.has(observer)) atHealthy++;
  });
  const endMs = world.nowMs + durationMs;
  const block = (name: string): void => {
    if (world.nowMs >= endMs) return;
    world.block(name, true);
    world.after(blockMs, () => {
      world.block(name, false);
      world.after(intervalMs, () => block(name));
    });
  };
  // Staggered.
  for (const name of slowOnes) world.after(world.prng.float() * (blockMs + intervalMs), () => block(name));
  // Let the messages from the last block take effect too.
  world.runFor(durationMs + blockMs + settleMs);
  return { atHealthy, atAny };
}
