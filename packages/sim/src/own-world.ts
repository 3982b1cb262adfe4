import type { DiskOptions } from './disk/simulated-disk.ts';
import type { NetworkOptions } from './network/links.ts';
import type { World } from './world.ts';

/** A user-defined simulation: the default export of a file that `cluster-sim` runs once per seed. */
export interface OwnWorld {
  /** Default: the name of the file. */
  readonly name?: string;
  readonly network?: NetworkOptions;
  readonly disk?: DiskOptions;
  /** Counters that must all be above zero after several seeds. If one is zero, the runs have not tested that kind of event. */
  readonly mustHappen?: readonly string[];
  /**
   * Adds nodes to the world and lets time pass. `world.fail`, or an error thrown anywhere, ends the run. Take all
   * randomness from `world.prng`.
   */
  readonly run: (world: World) => void | Promise<void>;
}
