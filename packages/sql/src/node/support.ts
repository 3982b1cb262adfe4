/** @packageDocumentation What the other @cluster packages use. It is not public API, and may change in any release. */
export { ScriptReader, type ScriptStatement } from './import/script-reader.ts';
export { stripInternalTables } from './import/sqlite-file.ts';
export { checkedAddress, checkServerOptions } from './server/option-checks.ts';
export { CsvWriter } from './shell/csv-writer.ts';
export {
  type ShellCluster,
  type ShellColumn,
  ShellConnection,
  type ShellResult,
} from './shell/shell-connection.ts';
export type { ShellValue } from './shell/shell-values.ts';
export { sqliteVersion } from './sqlite/driver.ts';
