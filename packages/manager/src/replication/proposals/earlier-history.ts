/**
 * A restored log continues at an index that follows the wall clock, so the positions of earlier histories are normally below its start.
 * They are above its end only if the clock was set back, or if a restored cluster was replaced by an empty one.
 */

/** The range of a clock between the years 2004 and 2109. */
const restoredIndexes = { min: 2 ** 50, max: 2 ** 52 };
const lagMax = 2 ** 20;

/** Whether this position may be from another history, so that waiting for it is pointless. A read barrier settles the question. */
export const mayBeOfEarlierHistory = (position: number, appliedIndex: number): boolean =>
  position >= restoredIndexes.min && position <= restoredIndexes.max && position > appliedIndex + lagMax;

/** Whether an index jump separates two positions. */
export const areInDifferentHistories = (a: number, b: number): boolean =>
  Math.max(a, b) >= 2 ** 32 && Math.abs(a - b) > lagMax;
