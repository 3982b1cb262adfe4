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
export {
  databaseConformance,
  type DatabaseConformanceCase,
  type DatabaseFixture,
} from './ports/database-conformance.ts';
export type {
  Database,
  DatabaseEngine,
  DatabaseMonitoring,
  DatabaseReading,
  DatabaseRules,
  DatabaseSpace,
  DatabaseStorage,
  DatabaseWriting,
  DataSample,
  ReplicaChecksums,
  StateMachine,
  WriteSharing,
} from './ports/database.ts';
export type { DatabaseChannel, DatabaseHost, DatabaseManager, DatabaseSpans } from './ports/database-host.ts';
export { type DatabaseTransactions, type LockOutcome, lockOutcomeOf } from './ports/held-data.ts';
export { type SqlToken, sqlTokens } from './sql/sql-tokens.ts';
export { checkedValue, isSqlValue } from './sql/sql-values.ts';
