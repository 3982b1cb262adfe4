/** @packageDocumentation What the other @cluster packages use. It is not public API, and may change in any release. */
export { ParticipantRouter, type RemoteParticipants } from './coordinator/participant-router.ts';
export { TransactionReconciler } from './coordinator/transaction-reconciler.ts';
export { transactionsErrors } from './errors.ts';
export {
  formatTransactionId,
  parseTransactionId,
  recordsNameOf,
  transactionOfTurn,
  turnOf,
} from './outcome/transaction-id.ts';
export { transactionRecord } from './outcome/transaction-record.ts';
export { CheckedParticipant } from './participant/checked-participant.ts';
export { HolderSettling } from './participant/holder-settling.ts';
export { HolderWatch } from './participant/holder-watch.ts';
export { LogParticipant, type ParticipantLog } from './participant/log-participant.ts';
export { partName } from './participant/participation-core.ts';
export type { ComparisonState, IndexCheck, IndexCheckHost } from './ports/database.ts';
export { enableWatchSql } from './ports/database-watch.ts';
export { mainParticipant } from './ports/participant.ts';
export { hasShardKey, shardKeyRule } from './ports/shard-selector.ts';
export { volatileStateMachine } from './ports/state-machine.ts';
export type { TransactionParts } from './service.ts';
export { copyOptions } from './sql/call-options.ts';
export { scriptMarker } from './sql/script-marker.ts';
export { givenName, withCapturedParams, withNumbers } from './sql/sql-text.ts';
export { sqlValueTypes } from './sql/sql-values.ts';
export { rowObject, withRowsAs } from './sql/sql.ts';
