/**
 * Path quality from 0 to 1, by the E-model (ITU-T G.107) in the simplified form that network monitors use: latency costs little up
 * to 160 ms and steeply more beyond, jitter counts double, and each percent of loss costs 2.5 of 93.2 points.
 *
 * Deviation: R is divided by its value for a path without delay, jitter or loss, so that such a path scores 1 and not 0.93, and is
 * clamped at 0 (the usual formula goes negative). Round-trip times stand in for one-way delay, which is conservative. Two penalties
 * that the telephony model lacks are added: failed calls, and a capacity that is known to be low.
 */
const bestR = 93.2;
/** Added to the latency: encoding and queueing delay at the endpoints. */
const processingMs = 10;
const pointsPerLossPercent = 2.5;
/** Below this capacity the score falls, by up to a half as the capacity approaches zero. */
const lowCapacityMbps = 10;

/** The penalties of a score, which is 1 minus their sum, and never below 0. */
export interface ScoreComponents {
  /** The penalty for latency and jitter. */
  readonly latency: number;
  /** The penalty for loss. */
  readonly loss: number;
  /** The penalty for low bandwidth, if it has been measured. */
  readonly bandwidth: number;
  /** The penalty for failed calls: their ratio. */
  readonly failures: number;
}

/** Path quality as one number, with its components. */
export interface Score {
  readonly score: number;
  readonly components: ScoreComponents;
}

/** Further inputs besides latency and loss. */
export interface ScoreExtras {
  readonly capacityMbps?: number | null;
  /** 0 … 1 */
  readonly failureRatio?: number;
}

const delayPoints = (effectiveMs: number): number =>
  effectiveMs < 160 ? effectiveMs / 40 : (effectiveMs - 120) / 10;

const perfect = bestR - delayPoints(processingMs);

/** @param lossRatio 0 … 1 */
export function scoreOf(
  latencyMs: number,
  jitterMs: number,
  lossRatio: number,
  { capacityMbps = null, failureRatio = 0 }: ScoreExtras = {},
): Score {
  const delay = delayPoints(latencyMs + 2 * jitterMs + processingMs) - delayPoints(processingMs);
  const components = {
    latency: delay / perfect,
    loss: (pointsPerLossPercent * 100 * lossRatio) / perfect,
    bandwidth: capacityMbps === null ? 0 : Math.max(0, 1 - capacityMbps / lowCapacityMbps) / 2,
    failures: failureRatio,
  };
  const { latency, loss, bandwidth, failures } = components;
  return { score: Math.max(0, 1 - latency - loss - bandwidth - failures), components };
}
