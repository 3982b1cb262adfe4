/**
 * Outlier detection: finds endpoints that fail, or are slow, far more often than the rest. Consecutive errors reveal a node that is
 * down. A node that fails every third query, or hangs on every fifth, shows only by comparison (Envoy's outlier detection by success
 * rate).
 *
 * Endpoints are compared with the median: in a small pool, one bad endpoint would move the mean. Latencies are compared within the
 * same distance: another datacenter is not slow but far.
 */
import type { BalancerConfig } from '../config.ts';
import type { EjectionCause } from './endpoint.machine.ts';
import { type EndpointTable, healthyMode } from './endpoint-table.ts';

/** An endpoint with fewer responses in an interval is not evaluated. */
const responsesMin = 20;
const endpointsMin = 3;
/** Smaller differences do not matter to callers. */
const slowerByMinMs = 20;

interface Figures {
  readonly slot: number;
  readonly tier: number;
  readonly errorShare: number;
  /** The share of requests that failed without a response. */
  readonly noResponseShare: number;
  readonly latencyMs: number;
}

/** What a comparison has found about an endpoint. `errorResponses`: it is an outlier only by errors that its requests may have caused. */
export interface Finding {
  readonly slot: number;
  readonly outlierBy: Extract<EjectionCause, 'errorShare' | 'latency'> | 'errorResponses' | null;
  readonly errorShare: number;
}

/** The highest error rate that is not an outlier's, if `usual` is that of the others. */
export const errorShareMax = (usual: number, { errorShare }: BalancerConfig['ejection']): number =>
  errorShare + 3 * usual;

/** Evaluates the responses since the last call, and resets their counts. */
export function compareEndpoints(table: EndpointTable, { ejection }: BalancerConfig): readonly Finding[] {
  const { answers, errors, errorResponses, latencySumMs, mode, tier } = table.columns;
  const judged: Figures[] = [];
  for (const slot of table.slots()) {
    const count = answers[slot] as number;
    if (count >= responsesMin && mode[slot] === healthyMode)
      judged.push({
        slot,
        tier: tier[slot] as number,
        errorShare: (errors[slot] as number) / count,
        noResponseShare: ((errors[slot] as number) - (errorResponses[slot] as number)) / count,
        latencyMs: (latencySumMs[slot] as number) / count,
      });
    answers[slot] = errors[slot] = errorResponses[slot] = latencySumMs[slot] = 0;
  }
  if (judged.length < endpointsMin) return [];
  const errorsMax = errorShareMax(median(judged.map(({ errorShare }) => errorShare)), ejection);
  const outlierBy = ({
    tier: ownTier,
    errorShare,
    noResponseShare,
    latencyMs,
  }: Figures): Finding['outlierBy'] => {
    if (noResponseShare > errorsMax) return 'errorShare';
    const near = judged.filter((one) => one.tier === ownTier).map((one) => one.latencyMs);
    const usualMs = median(near);
    const isSlow = latencyMs > ejection.latencyTimes * usualMs && latencyMs > usualMs + slowerByMinMs;
    if (isSlow && near.length >= endpointsMin) return 'latency';
    return errorShare > errorsMax ? 'errorResponses' : null;
  };
  return judged.map((one) => ({ slot: one.slot, outlierBy: outlierBy(one), errorShare: one.errorShare }));
}

const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? 0;
