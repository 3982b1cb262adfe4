/** @packageDocumentation Replicated SQL: an embedded SQLite database, replicated through the Raft log. */
export type { ConnectionOptions } from './node/clients/connection.ts';
export { sqlite, SqliteDatabase, type SqliteOptions } from './node/database.ts';
export { ClusterError, type SqlErrorCode } from './error-codes.ts';
export type { SqlColumn } from './results.ts';
export type { TextInput } from './node/import/decode-text.ts';
export { importSql } from './node/import/import.ts';
export { type CsvImportOptions, type CsvImportResult, importCsv } from './node/import/import-csv.ts';
export type { ImportOptions, ImportProgress, ImportResult } from './node/import/part-loader.ts';
export { dumpSqlite } from './node/import/sqlite-file.ts';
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
export type { SqlClusterClient } from './node/clients/remote-cluster.ts';
