/** Draws one-way delays above their minimum. All distributions have the same mean, but different tails. */
import type { Prng } from '@cluster/core';
import { unreachable } from '@cluster/core/support';

/**
 * - `exponential`: as with a queue now and then. `uniform`: jitter with an upper bound.
 * - `lognormal`: most delays are close to the median, some far above (sigma 1), as measured across the internet.
 * - `pareto`: a heavy tail (Lomax, index 2.2), in which one packet in a thousand takes some twenty times the mean.
 */
export type DelayShape = 'exponential' | 'uniform' | 'lognormal' | 'pareto';

const sigma = 1;
const tailIndex = 2.2;

/** @param meanMs the mean of the distribution. */
export function drawDelayMs(prng: Prng, shape: DelayShape, meanMs: number): number {
  switch (shape) {
    case 'exponential':
      return prng.exponential(meanMs);
    case 'uniform':
      return 2 * meanMs * prng.float();
    case 'lognormal':
      return meanMs * Math.exp(sigma * normal(prng) - sigma ** 2 / 2);
    case 'pareto':
      return meanMs * (tailIndex - 1) * ((1 - prng.float()) ** (-1 / tailIndex) - 1);
    default:
      return unreachable(shape);
  }
}

/** A normally distributed number, by the method of Box and Muller. */
const normal = (prng: Prng): number =>
  Math.sqrt(-2 * Math.log(1 - prng.float())) * Math.cos(2 * Math.PI * prng.float());
