/**
 * @packageDocumentation The `Database` port, and the SQL helpers for code that implements or calls it: parameter validation, named
 * parameters, a tokenizer, and the engine of interactive transactions.
 */
export type { InteractiveTransaction, TransactionExecution } from './interactive/interactive-transaction.ts';
export {
  type DatabaseLock,
  InteractiveTransactions,
  type InteractiveTransactionsOptions,
} from './interactive/interactive-transactions.ts';
export { turnOf } from './outcome/transaction-id.ts';
export { partName } from './participant/participation-core.ts';
export {
  databaseConformance,
  type DatabaseConformanceCase,
  type DatabaseFixture,
} from './ports/database-conformance.ts';
export type {
  Database,
  DatabaseMonitoring,
  DatabaseReading,
  DatabaseStorage,
  DatabaseWriting,
  DatabaseRules,
  DatabaseSpace,
  ComparisonState,
  DatabaseEngine,
  IndexCheck,
  IndexCheckHost,
  DataSample,
  ReplicaChecksums,
  StateMachine,
  WriteSharing,
} from './ports/database.ts';
export type { DatabaseChannel, DatabaseHost, DatabaseManager, DatabaseSpans } from './ports/database-host.ts';
export { type DatabaseTransactions, type LockOutcome, lockOutcomeOf } from './ports/held-data.ts';
export { mainParticipant } from './ports/participant.ts';
export { hasShardKey, shardKeyRule } from './ports/shard-selector.ts';
export { copyOptions } from './sql/call-options.ts';
export { givenName, withCapturedParams, withNumbers } from './sql/sql-text.ts';
export { type SqlToken, sqlTokens } from './sql/sql-tokens.ts';
export { checkedValue, isSqlValue, pathOf, sqlValueTypes } from './sql/sql-values.ts';
export { rowObject, withRowsAs } from './sql/sql.ts';
export { type WriteGrant, WriteQueue, type WriteQueueOptions } from './write-queue/write-queue.ts';
