/** @packageDocumentation Replicated SQL: an embedded SQLite database, replicated through the Raft log. */
export { sqlite, SqliteDatabase, type SqliteOptions } from './node/database.ts';
export { ClusterError, type SqlErrorCode, sqlErrors } from './error-codes.ts';
export type { TextInput } from './node/import/decode-text.ts';
export { importSql } from './node/import/import.ts';
export { type CsvImportOptions, type CsvImportResult, importCsv } from './node/import/import-csv.ts';
export type { ImportOptions, ImportProgress, ImportResult } from './node/import/part-loader.ts';
export { ScriptReader, type ScriptStatement } from './node/import/script-reader.ts';
export { CsvWriter, type CsvWriterOptions } from './node/shell/csv-writer.ts';
export {
  ShellConnection,
  type ShellCluster,
  type ShellColumn,
  type ShellResult,
} from './node/shell/shell-connection.ts';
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
