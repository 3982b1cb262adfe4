import type { SimulationFailure } from '@cluster/sim';
import type { WorldKind } from '../src/index.ts';
import { bundledWorlds } from './bundled-worlds.ts';

const worlds = await bundledWorlds();

export interface Hunt {
  /** Default: 1. */
  readonly first?: number;
  readonly last: number;
  /** The invariant that has to break. Default: any. */
  readonly invariant?: string | undefined;
}

/** The first seed that breaks an invariant, and which; null when none does. The ranges are recorded ones, so `TEST_SEED_SHIFT` does not apply. */
export function hunt(
  world: Pick<WorldKind, 'run'>,
  { first = 1, last, invariant }: Hunt,
): { readonly seed: number; readonly invariant: string } | null {
  for (let seed = first; seed <= last; seed++) {
    const failure = failureOf(world, seed);
    if (failure !== null && (invariant === undefined || failure.invariant === invariant))
      return { seed, invariant: failure.invariant };
  }
  return null;
}

function failureOf(world: Pick<WorldKind, 'run'>, seed: number): SimulationFailure | null {
  const shared = globalThis as { clusterSeedShift?: number | undefined };
  const shift = shared.clusterSeedShift;
  shared.clusterSeedShift = 0;
  try {
    world.run(seed, { trace: false, started: () => undefined });
    return null;
  } catch (error) {
    if (error instanceof worlds.SimulationFailure) return error;
    throw error;
  } finally {
    shared.clusterSeedShift = shift;
  }
}
