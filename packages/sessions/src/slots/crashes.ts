/**
 * Crash-loop backoff. The sessions of a crashed node wait for its failover, so a node that crashes repeatedly would make more and
 * more sessions wait. It gets no further ones for a while, and for longer after each crash.
 */
import type { RecordsView } from '@cluster/leases';
import { failoverRecord, nodeOfLease } from '@cluster/leases/support';

/** Older crashes do not count any more. */
const countedMs = 3_600_000;
const growth = 4;

/**
 * @param firstMs how long a node gets no slots after its first crash.
 * @param nowMs the wall-clock time.
 * @returns for how much longer each node gets none. Nodes that may get slots are omitted.
 */
export function pausesAfterCrashes(
  records: Pick<RecordsView, 'all'>,
  firstMs: number,
  nowMs: number,
): ReadonlyMap<string, number> {
  const crashes = new Map<string, { count: number; lastMs: number }>();
  for (const [lease, { value }] of records.all(failoverRecord)) {
    if (value.planned || nowMs - value.at > countedMs) continue;
    const node = nodeOfLease(lease);
    const { count, lastMs } = crashes.get(node) ?? { count: 0, lastMs: 0 };
    // The clock of the lease controller that wrote this may have been ahead.
    crashes.set(node, { count: count + 1, lastMs: Math.max(lastMs, Math.min(value.at, nowMs)) });
  }
  const pauses = new Map<string, number>();
  for (const [node, { count, lastMs }] of crashes) {
    const leftMs = lastMs + firstMs * growth ** (count - 1) - nowMs;
    if (leftMs > 0) pauses.set(node, leftMs);
  }
  return pauses;
}
