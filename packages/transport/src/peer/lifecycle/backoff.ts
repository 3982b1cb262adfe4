/**
 * How long to wait before the next dial: full jitter (Brooker, "Exponential Backoff And Jitter", AWS 2015), the variant with the
 * least competing work; the spread also keeps two peers from dialling each other in step.
 */
import { backoffMs } from '@cluster/core/support';
export interface BackoffBounds {
  readonly backoffMinMs: number;
  readonly backoffMaxMs: number;
}

/** A dial that a closed port refuses costs two packets, and a process that starts again should be found soon. */
const closedPortMaxMs = 1000;

/**
 * @param failures how many consecutive dials have failed. @param draw uniform in [0, 1). @param isPortClosed the host is up, and
 * only the peer's process is missing.
 */
export function backoffDelayMs(
  failures: number,
  draw: number,
  { backoffMinMs, backoffMaxMs }: BackoffBounds,
  isPortClosed = false,
): number {
  const longest = isPortClosed ? Math.max(closedPortMaxMs, backoffMinMs) : backoffMaxMs;
  const ceiling = backoffMs(backoffMinMs, Math.min(failures, 30), Math.min(longest, backoffMaxMs));
  return Math.max(1, Math.floor(draw * ceiling));
}
