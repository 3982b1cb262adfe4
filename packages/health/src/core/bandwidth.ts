/**
 * Path bandwidth. Acknowledged bytes give the throughput, which is limited by what was sent. The capacity shows only when the path
 * is saturated.
 */
export interface BandwidthFigures {
  /** Acknowledged in the last interval, in Mbit/s; null before the second reading. */
  readonly mbps: number | null;
  /** Measured by a packet train, in Mbit/s; null if not measured. */
  readonly capacityMbps: number | null;
  readonly bytes: number | null;
  readonly atMs: number;
}

export const noBandwidth: BandwidthFigures = { mbps: null, capacityMbps: null, bytes: null, atMs: 0 };

/** @param bytes acknowledged so far. A lower value than before means that the counter was reset. */
export function acknowledge(figures: BandwidthFigures, bytes: number, nowMs: number): BandwidthFigures {
  const forMs = nowMs - figures.atMs;
  const isNext = figures.bytes !== null && forMs > 0 && bytes >= figures.bytes;
  const mbps = isNext ? ((bytes - (figures.bytes ?? 0)) * 8) / 1000 / forMs : figures.mbps;
  return { ...figures, mbps, bytes, atMs: nowMs };
}
