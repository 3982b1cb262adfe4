/** How long failure detection can take on the minority side of a partition. */
import type { SwimConfig } from '../config.ts';
import { Distances } from './distances.ts';
import { suspicionBounds } from './suspicion.ts';

/**
 * Time from a clean partition until a member on the minority side has declared a majority of the pool dead.
 *
 * The worst case is an isolated member. It has to probe each of that majority itself, and at its longest probe interval, because it
 * takes the silence for its own overload (Lifeguard, LHA-Probe). The last suspicion is never confirmed, so it runs its full length.
 * Up to another such length is lost when a new round probes the suspects again.
 */
export function detectionBoundMs(config: SwimConfig, members: number): number {
  const settings = config.datacenterTag === undefined ? config : new Distances(config).wan;
  const slowPeriods = (Math.floor(members / 2) + 1) * config.healthScoreMax;
  // With little or no slowdown, the worst case is a large minority, which needs up to two rounds (SWIM 4.3).
  const periods = Math.max(slowPeriods, 2 * members);
  return Math.ceil(periods * settings.probePeriodMs + 2 * suspicionBounds(settings, members).maxMs);
}
