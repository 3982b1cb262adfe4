/**
 * Seeds for `random()` and `randomblob()` in writes. The node that accepts a write draws one, and every replica derives the same values
 * from it.
 */

/** A string has 128 random bits, and keys a stream cipher. A number has 32 bits, as in all command versions before `secureSeeds`. */
export type Seed = string | number;

/** The seed of a script's step that has none of its own. */
export const seedOfStep = (seed: Seed, step: number): Seed =>
  typeof seed === 'string' ? `${seed}/${step}` : (seed + step) >>> 0;

/** Whether a statement or step has a seed that needs the command version with `secureSeeds`. */
export const hasSecureSeed = (statement: object): boolean =>
  'seed' in statement && typeof statement.seed === 'string';
