/**
 * @packageDocumentation Two-phase commit across several databases, and the ports that a database implements. It does not depend on Node.js.
 */
export {
  TransactionReconciler,
  type TransactionReconcilerOptions,
} from './coordinator/transaction-reconciler.ts';
export {
  ParticipantRouter,
  type ParticipantRouterOptions,
  type RemoteParticipants,
} from './coordinator/participant-router.ts';
export {
  type ParticipantCalls,
  TransactionEngine,
  type TransactionEngineOptions,
} from './coordinator/transaction-engine.ts';
export { transactionsError, type TransactionsErrorCode, transactionsErrors } from './errors.ts';
export type { DatabaseChannel, DatabaseHost, DatabaseManager, DatabaseSpans } from './ports/database-host.ts';
export type { ShardKey, ShardOptions, ShardSelector } from './ports/shard-selector.ts';
export {
  applyTransactionEntry,
  type DatabaseTransactions,
  type Holder,
  type HoldingStore,
  type TransactionEntry,
} from './ports/held-data.ts';
export {
  formatTransactionId,
  parseTransactionId,
  recordsNameOf,
  type TransactionId,
} from './outcome/transaction-id.ts';
export { transactionRecord } from './outcome/transaction-record.ts';
export type { Participant, Statement, TransactionOutcome, Vote } from './ports/participant.ts';
export { type AsyncParticipant, participant, transactionRefused } from './participant/async-participant.ts';
export { CheckedParticipant, type CheckedParticipantOptions } from './participant/checked-participant.ts';
export { HolderSettling, type HolderSettlingOptions } from './participant/holder-settling.ts';
export { HolderWatch } from './participant/holder-watch.ts';
export {
  LogParticipant,
  type LogParticipantOptions,
  type ParticipantLog,
} from './participant/log-participant.ts';
export type { PartKey } from './participant/participation-core.ts';
export { ParticipationEngine, type ParticipationEngineOptions } from './participant/participation-engine.ts';
export type {
  AppliedEntry,
  ByteSource,
  Database,
  DatabaseLoad,
  DatabaseRules,
  DatabaseSpace,
  ComparisonState,
  DatabaseEngine,
  IndexCheck,
  IndexCheckHost,
  DataSample,
  ReplicaChecksums,
  SessionChange,
  SessionMark,
  SessionRecord,
  StateImages,
  StateMachine,
  WriteAdmission,
  WriteSharing,
} from './ports/database.ts';
export {
  type StatementOptions,
  type Transaction,
  type TransactionManager,
  type TransactionOptions,
  type TransactionParts,
  Transactions,
} from './service.ts';
export { volatileStateMachine } from './ports/state-machine.ts';
export type {
  AsObjects,
  QueryResult,
  QueryRows,
  RowObjects,
  SqlParams,
  SqlValue,
  StatementResult,
} from './sql/sql.ts';
