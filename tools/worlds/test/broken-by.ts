import { SimulationFailure, type World } from '@cluster/sim';

/** The invariant that running one event violates; null: none. */
export function brokenBy(world: World, run: () => void): string | null {
  world.after(1, run);
  try {
    world.runFor(2);
    return null;
  } catch (error) {
    if (error instanceof SimulationFailure) return error.invariant;
    throw error;
  }
}
