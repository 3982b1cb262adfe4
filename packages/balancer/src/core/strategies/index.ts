import type { StrategyName } from '../../config.ts';
import type { Strategy } from '../strategy.ts';
import { adaptive } from './adaptive.ts';
import { leastConnections } from './least-connections.ts';
import { localityAware } from './locality-aware.ts';
import { roundRobin } from './round-robin.ts';
import { weightedRoundRobin } from './weighted-round-robin.ts';

export const strategies: Readonly<Record<StrategyName, Strategy>> = {
  'round-robin': roundRobin,
  'least-connections': leastConnections,
  'weighted-round-robin': weightedRoundRobin,
  'locality-aware': localityAware,
  adaptive,
};

/** In panic mode the endpoints take turns: the one that fails fastest looks idle, and the nearest would get every request. */
export const panicStrategy = (name: StrategyName): Strategy =>
  name === 'adaptive' || name === 'round-robin' ? roundRobin : weightedRoundRobin;
