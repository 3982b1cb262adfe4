/**
 * `VACUUM` as a Raft log entry. It can renumber implicit rowids, so every replica runs it at the same index.
 *
 * It cannot share a transaction with the applied index. A replica that crashes in between runs it again, which changes nothing: the rowids
 * are dense.
 */
import { describeError } from '@cluster/core/thread/support';
import { noRows, type SqlResult } from '../../results.ts';
import { type Settings, usualSettings } from '../../settings.ts';
import type { Connection } from '../sqlite/connection.ts';
import { controlStatement } from '../sqlite/control-statements.ts';
import { isSqliteError } from '../sqlite/driver.ts';
import { isNodeFailure } from '../sqlite/node-failures.ts';

/** The SQL of the command. Its settings make it run. */
export const vacuumSql = 'VACUUM';
export const vacuumSettings: Settings = { ...usualSettings, vacuum: true };
const mebibyte = 1024 * 1024;

export function isVacuum(sql: string): boolean {
  try {
    return /vacuum/i.test(sql) && controlStatement(sql)?.kind === 'vacuum';
  } catch {
    // Another control statement, with a syntax error.
    return false;
  }
}

/** @throws Error for a failure of this node */
export function vacuum(connection: Connection): SqlResult {
  try {
    connection.database.exec('VACUUM');
    return noRows;
  } catch (error) {
    if (!isSqliteError(error)) throw error;
    if (isNodeFailure(error)) throw error;
    return { ok: false, error: describeError(error) };
  }
}

/** The free space that it needs. It copies the pages in use twice: to a temporary file, and to the WAL. */
export const vacuumBytesOf = (usedBytes: number): number => 2 * usedBytes + 32 * mebibyte;
