/** The depth limits, and the stacks that they fit in. See `query-graph.ts` for the unit. */
import type { Depth } from './query-graph.ts';

export const depthLimits = {
  /** From 1,000 on, SQLite fails or succeeds depending on which views the connection has used before, so replicas could diverge. */
  views: 998,
  /** They fit in {@link compileStackMb}. */
  queries: 8000,
  /** They fit in the 8 MiB of a main thread. */
  total: 13_000,
} as const;

/** Beyond this much stack, the compilation of a write fails. It is the whole stack of a worker thread before 0.8: see `stack-limit.ts`. */
export const compileStackMb = 4;
/** The rest is for committed writes that exceed the limits. It is only address space until one uses it. */
export const threadStackMb = 64;

/** A statement was refused before SQLite saw it. */
export class DepthError extends Error {}

export const exceedsStack = ({ queries, total }: Depth): boolean =>
  queries > depthLimits.queries || total > depthLimits.total;

const units = { views: 'views', queries: 'queries', total: 'queries and expressions' } as const;

/** Which limit is exceeded; null if none is. */
export function excessOf(depth: Depth): string | null {
  const limit = (['views', 'queries', 'total'] as const).find((one) => depth[one] > depthLimits[one]);
  if (limit === undefined) return null;
  if (depth[limit] === Infinity) return 'nested too deeply for the parser';
  return `nested too deeply (${Math.ceil(depth[limit])} levels of ${units[limit]}; the limit is ${depthLimits[limit]})`;
}
