/** Decides when a snapshot is taken automatically, and which entries stay in the log although a snapshot covers them. */
import type { Shared } from './state.ts';
import type { LogBase, SnapshotId } from './types.ts';

/** The log may grow to this many times the size of the last snapshot. Then snapshots take a fifth of what the disk writes (thesis 5.1.3). */
const expansion = 4;

/** Whether so much has been applied since the last snapshot that the next one is due. */
export function hasGrown({ log, config }: Shared, appliedIndex: number, latest: SnapshotId | null): boolean {
  const since = Math.max(latest?.index ?? 0, log.base.index);
  const { snapshotEntries, snapshotEntriesMax = snapshotEntries, snapshotBytes } = config;
  const entries = appliedIndex - since;
  const bytes = log.bytesAfter(since) - log.bytesAfter(appliedIndex);
  if (entries >= snapshotEntriesMax || bytes >= snapshotBytes) return true;
  return entries >= snapshotEntries && bytes >= expansion * (latest?.bytes ?? 0);
}

/**
 * Where the log can begin once there is this snapshot.
 *
 * The log keeps some entries that the snapshot covers, so that slow followers can go on without a snapshot. While the
 * log is within its size limit, it also keeps the entries that followers will need after the snapshot that they are
 * being sent.
 *
 * @param needed indexes after which followers will need the log.
 * @returns null if the log begins there already.
 */
export function shortenedTo(
  { log, config }: Shared,
  latest: SnapshotId,
  needed: readonly number[],
): LogBase | null {
  let index = Math.max(log.base.index, latest.index - config.logTailEntries);
  while (index < latest.index && log.bytesAfter(index) - log.bytesAfter(latest.index) > config.logTailBytes)
    index++;
  if (log.bytesAfter(log.base.index) <= config.logBytesMax) {
    for (const place of needed) index = Math.min(index, place);
  }
  const term = log.termAt(index);
  return index > log.base.index && term !== undefined ? { index, term } : null;
}
