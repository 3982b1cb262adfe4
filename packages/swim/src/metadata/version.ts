/**
 * The version of a member's metadata: a generation, which changes with each restart, and the number of writes in that generation.
 *
 * Only the owner writes its map, so a version identifies exactly one state. If the incarnation is persisted, each generation has a higher
 * epoch than the last. Otherwise the owner learns its previous epoch from the replicas of other members, and then takes a higher one.
 */
export interface Generation {
  /** The incarnation at the start, or one above the highest epoch seen for this member. */
  readonly epoch: number;
  /** A random number that distinguishes two generations with the same epoch. */
  readonly boot: number;
}

/** The highest epoch: the wire has 32 bits for it. */
export const epochMax = 0xffff_ffff;

export interface Version extends Generation {
  /** Number of writes in this generation so far. */
  readonly counter: number;
}

export const noVersion: Version = { epoch: 0, boot: 0, counter: 0 };

/** Negative when `a` is the older generation, 0 for the same one. */
export const compareGenerations = (a: Generation, b: Generation): number =>
  a.epoch - b.epoch || a.boot - b.boot;

/** Negative when `a` is the older. */
export const compareVersions = (a: Version, b: Version): number =>
  compareGenerations(a, b) || a.counter - b.counter;
