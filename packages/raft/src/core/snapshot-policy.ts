/** Decides when the log is compacted, and which entries it retains. */
import type { Shared } from './state.ts';
import type { LogBase } from './types.ts';

/**
 * The log may grow to this many times the size of the last snapshot. Then snapshots take a fifth of what the disk writes (thesis 5.1.3).
 */
const expansion = 4;

/**
 * Whether so much has been applied since the last compaction that the next one is due.
 *
 * @param costBytes what that compaction wrote.
 */
export function hasGrown(
  { log, config }: Shared,
  appliedIndex: number,
  compactedIndex: number,
  costBytes: number,
): boolean {
  const since = Math.max(compactedIndex, log.base.index);
  const { snapshotEntries, snapshotEntriesMax = snapshotEntries, snapshotBytes } = config;
  const entries = appliedIndex - since;
  const bytes = log.bytesAfter(since) - log.bytesAfter(appliedIndex);
  if (entries >= snapshotEntriesMax || bytes >= snapshotBytes) return true;
  return entries >= snapshotEntries && bytes >= expansion * costBytes;
}

/**
 * Where the log can begin once a snapshot, or a flushed state machine, covers it up to `coveredIndex`.
 *
 * The log retains some entries that the snapshot covers, so that slow followers can catch up without a snapshot. While the log is
 * within its size limit, it also retains the entries that followers will need after the snapshot that they are being sent.
 *
 * @param needed indexes after which followers will need the log.
 * @returns null if the log begins there already.
 */
export function shortenedTo(
  { log, config }: Shared,
  coveredIndex: number,
  needed: readonly number[],
): LogBase | null {
  let index = Math.max(log.base.index, coveredIndex - config.logTailEntries);
  while (index < coveredIndex && log.bytesAfter(index) - log.bytesAfter(coveredIndex) > config.logTailBytes)
    index++;
  if (log.bytesAfter(log.base.index) <= config.logBytesMax) {
    for (const place of needed) index = Math.min(index, place);
  }
  const term = log.termAt(index);
  return index > log.base.index && term !== undefined ? { index, term } : null;
}
