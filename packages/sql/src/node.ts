/** @packageDocumentation Replicated SQL: an embedded SQLite database, replicated through the Raft log. */
export { sqlite, SqliteDatabase, type SqliteOptions } from './node/database.ts';
export { ClusterError, type SqlErrorCode, sqlErrors } from './error-codes.ts';
export { importSql, type ImportOptions, type ImportProgress } from './node/import/import.ts';
export { dumpSqlite, stripInternalTables } from './node/import/sqlite-file.ts';
export { splitSql } from './split.ts';
export {
  migrate,
  type MigrateOptions,
  type MigrationProgress,
  type Querying,
} from './node/import/migrate.ts';
export {
  libsqlClient,
  type LibsqlClient,
  type LibsqlClientOptions,
  type LibsqlInArgs,
  type LibsqlInStatement,
  type LibsqlInValue,
  type LibsqlResultSet,
  type LibsqlRow,
  type LibsqlTransaction,
  type LibsqlTransactionMode,
  type LibsqlValue,
} from './node/clients/client.ts';
export type { ReadConsistency, SqlCluster } from './node/clients/cluster.ts';
export type { ConnectionOptions } from './node/clients/connection.ts';
