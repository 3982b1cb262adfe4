/** @packageDocumentation A small entry point for a database's worker threads, each of which loads its own copy. */
export { applyTransactionEntry, type Holder, type LockOutcome, lockOutcomeOf } from './ports/held-data.ts';
export { scriptMarker } from './sql/script-marker.ts';
export { type SqlToken, sqlTokens } from './sql/sql-tokens.ts';
export { enableWatchSql } from './ports/database-watch.ts';
export { rowObject } from './sql/sql.ts';
export { ChunkBuilder, chunkReader, transactionsIn } from './watch/chunks.ts';
export {
  type HistoryMark,
  historyOrigin,
  type HistoryView,
  isSameRow,
  isSameValue,
  nextMark,
  type RecordedChanges,
  type RecordedRow,
  toggledTables,
  transactionLimits,
  type WatchSettings,
  watchSettingsOf,
} from './watch/history.ts';
export { type PendingScan, readWatchPage, type ScannedRow } from './watch/pages.ts';
