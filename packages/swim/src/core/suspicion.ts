/**
 * The suspicion timeout (Lifeguard, LHA-Suspicion).
 *
 * A suspicion starts at the upper bound, because the accuser may be the slow one. Independent confirmations shorten it towards the
 * lower bound, by the logarithm of their number. The lower bound grows with log10 of the pool size, because a refutation needs that
 * many more gossip rounds to spread.
 */
export interface SuspicionBounds {
  readonly minMs: number;
  readonly maxMs: number;
  /** Number of confirmations that shorten the suspicion to `minMs`. */
  readonly confirmations: number;
}

export interface SuspicionSettings {
  readonly suspicionMult: number;
  readonly suspicionMaxMult: number;
  readonly suspicionConfirmations: number;
  readonly probePeriodMs: number;
  /** Upper bound of every suspicion, whatever the formula says. */
  readonly suspectTimeoutMs: number;
}

/**
 * @param members alive or suspect, ourselves and the accused included.
 * @param witnesses those of them whose probes count, and the accused.
 */
export function suspicionBounds(
  settings: SuspicionSettings,
  members: number,
  witnesses = members,
): SuspicionBounds {
  const scale = Math.max(1, Math.log10(Math.max(1, members)));
  const floorMs = settings.suspicionMult * scale * settings.probePeriodMs;
  const minMs = Math.min(floorMs, settings.suspectTimeoutMs);
  const maxMs = Math.min(settings.suspicionMaxMult * floorMs, settings.suspectTimeoutMs);
  // The accused and the first accuser cannot confirm. If too few other members are left, the suspicion does not wait for confirmations.
  const canConfirm = witnesses - 2 >= settings.suspicionConfirmations;
  return { minMs, maxMs, confirmations: canConfirm ? settings.suspicionConfirmations : 0 };
}

/** @param confirmed independent accusers after the first. */
export function suspicionTimeoutMs(
  { minMs, maxMs, confirmations }: SuspicionBounds,
  confirmed: number,
): number {
  if (confirmations < 1) return minMs;
  const fraction = Math.log(confirmed + 1) / Math.log(confirmations + 1);
  return Math.max(minMs, maxMs - fraction * (maxMs - minMs));
}

/** A current suspicion, as the member table stores it. */
export interface Suspicion {
  readonly startedAtMs: number;
  readonly bounds: SuspicionBounds;
  /** The first accuser, then those that confirmed. Accusers that no longer shorten the suspicion are not stored. */
  readonly accusers: readonly string[];
  /** All accusers are in other datacenters than the accused. */
  readonly isFromAfar?: true;
}

/** Adds an accuser. @returns the same object when the accuser does not count. */
export function confirm(suspicion: Suspicion, accuser: string): Suspicion {
  const { accusers, bounds } = suspicion;
  if (accusers.length > bounds.confirmations || accusers.includes(accuser)) return suspicion;
  return { ...suspicion, accusers: [...accusers, accuser] };
}

/** Remaining time of a suspicion; 0 when it is overdue, which a late confirmation can cause. */
export function remainingMs({ startedAtMs, bounds, accusers }: Suspicion, nowMs: number): number {
  return Math.max(0, startedAtMs + suspicionTimeoutMs(bounds, accusers.length - 1) - nowMs);
}
