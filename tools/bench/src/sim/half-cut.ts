/**
 * Partially partitioned members, as in the evaluation of Rapid (ATC 2018, section 7): how do they affect the healthy ones?
 *
 * One member in a hundred is faulty. Its incoming packets are dropped for 20 s, then delivered for 20 s, and so on; or the same for
 * its outgoing packets; or four packets in five are always dropped, in either direction. TCP is affected equally. We count every
 * death of a healthy member that a healthy member reports.
 */
import type { SwimConfigInput } from '@cluster/swim';
import { SwimPool } from './pool.ts';

type Act = (from: string, to: string) => void;

/** @param isOutward outgoing packets are affected; otherwise incoming ones. */
interface Trouble {
  readonly isOutward: boolean;
  /** Total but intermittent loss; otherwise constant partial loss. */
  readonly isWhole: boolean;
}

export const troubles = {
  'hears nobody, off and on': { isOutward: false, isWhole: true },
  'heard by nobody, off and on': { isOutward: true, isWhole: true },
  'hears one packet in five': { isOutward: false, isWhole: false },
  'one packet in five is heard': { isOutward: true, isWhole: false },
} satisfies Readonly<Record<string, Trouble>>;
export type TroubleName = keyof typeof troubles;

/** Short names, to choose some. */
export const troubleCases = {
  deaf: 'hears nobody, off and on',
  mute: 'heard by nobody, off and on',
  'half-deaf': 'hears one packet in five',
  'half-mute': 'one packet in five is heard',
} satisfies Readonly<Record<string, TroubleName>>;

/** Ours, and memberlist's timings with its rule that every death report is trusted. */
export const rules = { ours: {}, memberlist: { preset: 'lan', deathNeedsSuspicion: false } } as const;
type Config = Partial<SwimConfigInput>;

export interface HalfCutOptions {
  readonly sizes: readonly number[];
  /** Fraction of the members; at least one member. */
  readonly share: number;
  readonly durationMs: number;
  readonly troubles: readonly TroubleName[];
  /** Real deaths, one after the other, in a pool of the first of the sizes; 0: none. */
  readonly deaths: number;
}

const turnMs = 20_000;
const lossRate = 0.8;
const settleMs = 30_000;
const patienceMs = 120_000;

export const troubledOf = (size: number, { share }: HalfCutOptions): number =>
  Math.max(1, Math.round(size * share));

/** Deaths of healthy members, reported by healthy ones. */
export function wrongDeaths(
  seed: number,
  size: number,
  options: HalfCutOptions,
  trouble: TroubleName,
  config: Config,
): number {
  const pool = new SwimPool({ seed, size, config, formed: true });
  const { world, names } = pool;
  const troubled = new Set(names.slice(-troubledOf(size, options)));
  let deaths = 0;
  pool.onEvent((observer, { type, member }) => {
    if (type === 'Dead' && !troubled.has(member.name) && !troubled.has(observer)) deaths++;
  });
  const { isOutward, isWhole } = troubles[trouble];
  const forLinksOf = (one: string, act: Act): void => {
    for (const other of names)
      if (other !== one && isOutward) act(one, other);
      else if (other !== one) act(other, one);
  };
  const { durationMs } = options;
  const endMs = world.nowMs + durationMs;
  const cut = (one: string): void => {
    if (world.nowMs >= endMs) return;
    forLinksOf(one, (from, to) => world.cut(from, to));
    world.after(turnMs, () => {
      forLinksOf(one, (from, to) => world.healLink(from, to));
      world.after(turnMs, () => cut(one));
    });
  };
  for (const one of troubled) {
    // Staggered.
    if (isWhole) world.after(world.prng.float() * turnMs, () => cut(one));
    else forLinksOf(one, (from, to) => world.setLink(from, to, { lossRate }));
  }
  world.runFor(durationMs);
  if (!isWhole) for (const one of troubled) forLinksOf(one, (from, to) => world.setLink(from, to, {}));
  // Let their messages take effect once they are reachable again.
  world.runFor(turnMs + settleMs);
  return deaths;
}

/** Mean seconds from a real death until all others know of it. */
export function meanBurialSeconds(seed: number, size: number, deaths: number, config: Config): number {
  const pool = new SwimPool({ seed, size, config, formed: true });
  const { world } = pool;
  const buriedBy = new Set<string>();
  let victim = '';
  pool.onEvent((observer, { type, member }) => {
    if (type === 'Dead' && member.name === victim) buriedBy.add(observer);
  });
  let sum = 0;
  for (let i = 0; i < deaths; i++) {
    pool.await('a whole pool', () => pool.isWell, patienceMs);
    world.runFor(5000 * (1 + world.prng.float()));
    buriedBy.clear();
    victim = pool.names[pool.names.length - 1 - (i % (size - 1))] as string;
    const diedAtMs = world.nowMs;
    pool.kill(victim);
    pool.await('failure detected by all', () => buriedBy.size === pool.engines.size, patienceMs);
    sum += world.nowMs - diedAtMs;
    world.restart(victim);
  }
  return sum / deaths / 1000;
}
