/**
 * @packageDocumentation Two-phase commit across several databases, and the ports that a database implements. It does not depend on Node.js.
 */
export {
  type ParticipantCalls,
  TransactionEngine,
  type TransactionEngineOptions,
} from './coordinator/transaction-engine.ts';
export { transactionsError, type TransactionsErrorCode } from './errors.ts';
export type { DatabaseChannel, DatabaseHost, DatabaseManager, DatabaseSpans } from './ports/database-host.ts';
export type {
  DatabaseWatch,
  RowChange,
  WatchedRow,
  WatchItem,
  WatchPage,
  WatchRequest,
} from './ports/database-watch.ts';
export type { ShardKey, ShardOptions, ShardSelector } from './ports/shard-selector.ts';
export {
  applyTransactionEntry,
  type DatabaseTransactions,
  type Holder,
  type HoldingStore,
  type TransactionEntry,
} from './ports/held-data.ts';
export type { TransactionId } from './outcome/transaction-id.ts';
export type { Participant, Statement, TransactionOutcome, Vote } from './ports/participant.ts';
export { type AsyncParticipant, participant, transactionRefused } from './participant/async-participant.ts';
export type { PartKey } from './participant/participation-core.ts';
export { ParticipationEngine, type ParticipationEngineOptions } from './participant/participation-engine.ts';
export type {
  AppliedEntry,
  ByteSource,
  Database,
  DatabaseLoad,
  DatabaseRules,
  DatabaseSpace,
  DatabaseEngine,
  DataSample,
  ReplicaChecksums,
  SessionChange,
  SessionMark,
  SessionRecord,
  StateMachine,
  StateMachineSnapshots,
  WriteAdmission,
  WriteSharing,
} from './ports/database.ts';
export {
  type StatementOptions,
  type Transaction,
  type TransactionManager,
  type TransactionOptions,
  Transactions,
} from './service.ts';
export type {
  AsObjects,
  QueryResult,
  QueryRows,
  RowObjects,
  SqlParams,
  SqlValue,
  StatementResult,
} from './sql/sql.ts';
