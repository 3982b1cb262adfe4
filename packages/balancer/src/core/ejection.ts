/** The inputs of an ejection decision: how long it would last, and how busy the other endpoints would be. */
import type { BalancerConfig } from '../config.ts';
import type { Ejection, EjectionCause, RemainingPool } from './endpoint.machine.ts';
import { type EndpointTable, healthyMode, isDrained } from './endpoint-table.ts';
import { faded } from './observations.ts';

/** The next ejection of an endpoint. Each consecutive one lasts longer, and each `forgetMs` of being healthy cancels one. */
export function nextEjection(
  { columns }: EndpointTable,
  slot: number,
  nowMs: number,
  config: BalancerConfig['ejection'],
  cause: EjectionCause,
): Ejection {
  const healthyForMs = nowMs - (columns.healthySinceMs[slot] as number);
  const forgiven = columns.mode[slot] === healthyMode ? Math.floor(healthyForMs / config.forgetMs) : 0;
  const ejection = Math.max(0, (columns.ejections[slot] as number) - forgiven) + 1;
  return { cause, ejection, ejectionMs: Math.min(ejection * config.baseMs, config.maxMs) };
}

// Reports older than this many time constants say nothing about capacity.
const reportAgeMax = 10;
// An endpoint less busy than this carries nothing worth protecting.
const carriesNothingBelow = 0.05;

/**
 * The pool without the endpoint `leaving`. The load of that endpoint, by its own decaying reports, is spread over the remaining ones
 * by weight.
 *
 * An endpoint that carries no load may be ejected however busy the rest are: they get its failed queries in any case. Keeping it
 * would make things worse: the more queries it swallows, the fewer reports come from the other endpoints, and the longer their last,
 * busy reports count.
 */
export function remainingPool(
  table: EndpointTable,
  leaving: number,
  nowMs: number,
  { ejection, loadDecayMs }: BalancerConfig,
): RemainingPool {
  const { failing, mode, weight, utilization, utilizationAtMs } = table.columns;
  let [healthyOthers, ejectedOthers] = [0, 0];
  let [weightOthers, weightKnown, busy] = [0, 0, 0];
  for (const slot of table.slots()) {
    if (mode[slot] !== healthyMode && !isDrained(mode[slot])) ejectedOthers++;
    if (mode[slot] !== healthyMode || slot === leaving) continue;
    healthyOthers++;
    if (failing[slot] !== 0) continue;
    weightOthers += weight[slot] as number;
    const value = utilization[slot] as number;
    const isFresh = nowMs - (utilizationAtMs[slot] as number) <= reportAgeMax * loadDecayMs;
    if (Number.isNaN(value) || !isFresh) continue;
    weightKnown += weight[slot] as number;
    busy += value * (weight[slot] as number);
  }
  const own = faded(
    utilization[leaving] as number,
    utilizationAtMs[leaving] as number,
    0,
    loadDecayMs,
    nowMs,
  );
  const isKnown = weightKnown > 0 && own >= carriesNothingBelow;
  return {
    healthyOthers,
    ejectedOthers,
    ejectedMax: Math.max(1, Math.floor(table.size * ejection.ejectedRatioMax)),
    projectedUtilization: isKnown
      ? busy / weightKnown + (own * (weight[leaving] as number)) / weightOthers
      : null,
    utilizationMax: ejection.utilizationMax,
  };
}

/** Whether the remaining endpoints can carry the load, as far as is known. */
export const canSpare = ({ projectedUtilization, utilizationMax }: RemainingPool): boolean =>
  (projectedUtilization ?? 0) <= utilizationMax;
