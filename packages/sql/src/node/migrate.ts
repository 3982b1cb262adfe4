/** Applies schema migrations, each exactly once in the cluster. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '@cluster/core';
import type { QueryResult, SqlValue } from '@cluster/transactions';
import { calls } from '../arguments.ts';
import { dropsTable, outdated, takeSettings } from '../settings.ts';
import { parseStatements } from '../statements.ts';

/** A manager or a client. */
export interface Querying {
  query(
    sql: string,
    options?: { readonly params?: readonly SqlValue[]; readonly consistency?: 'linearizable' },
  ): Promise<Pick<QueryResult, 'columns' | 'rows' | 'rowsAffected'>>;
}

const table = 'schema_migrations';
/** After its start, a cluster finds out within a second that all its nodes can apply a change. */
const upgradeWaitMs = 10_000;
const againMs = 100;

/**
 * Applies the pending schema migrations in order, each atomically. Call it on every node after startup; the first node applies them. Append new
 * migrations, and never edit an applied one. Line endings, a byte order mark and trailing whitespace are ignored.
 *
 * A migration that drops a table runs with foreign keys off, so it can rebuild the table. All foreign keys are checked at its end.
 * @returns how many migrations this call has applied.
 * @throws ClusterError `SQL_MIGRATION_CHANGED`, `SQL_NODES_OUTDATED`, or the error of the database for a migration.
 */
export async function migrate(cluster: Querying, changes: readonly string[]): Promise<number> {
  calls.check('migrate', { changes });
  await cluster.query(
    `CREATE TABLE IF NOT EXISTS ${table} (version INTEGER PRIMARY KEY, sql TEXT NOT NULL, made_at TEXT DEFAULT CURRENT_TIMESTAMP)`,
  );
  let made = 0;
  for (let known = await versions(cluster); known.length < changes.length; known = await versions(cluster)) {
    checkUnchanged(known, changes);
    const version = known.length + 1;
    try {
      await apply(cluster, version, changes[version - 1] as string);
      made++;
    } catch (error) {
      // Another node may have applied the change.
      if ((await versions(cluster)).length < version) throw ofChange(error, version);
    }
  }
  checkUnchanged(await versions(cluster), changes);
  return made;
}

async function apply(cluster: Querying, version: number, sql: string): Promise<void> {
  const settings = dropsTable(sql) ? 'PRAGMA foreign_keys = OFF; ' : '';
  const text = `${settings}INSERT INTO ${table} (version, sql) VALUES (?1, ?2); ${sql}`;
  // What this release refuses has nothing to do with the age of the nodes.
  parseStatements(takeSettings(text).sql);
  await whenUpToDate(() => cluster.query(text, { params: [version, sql] }));
}

/**
 * Retries a write while the cluster agrees on the command version that it needs.
 * @throws ClusterError `SQL_NODES_OUTDATED`, or the error of the write
 */
export async function whenUpToDate<T>(write: () => Promise<T>): Promise<T> {
  for (let waitedMs = 0; ; waitedMs += againMs) {
    try {
      return await write();
    } catch (error) {
      if (!isOutdated(error)) throw error;
      if (waitedMs >= upgradeWaitMs) throw outdated();
      await sleep(againMs);
    }
  }
}

/** Nodes of older releases refuse every setting. */
const isOutdated = (error: unknown): boolean =>
  ClusterError.is(error) &&
  (error.code === 'SQL_NODES_OUTDATED' ||
    (error.code === 'SQL_NOT_ALLOWED' && error.message === 'A statement cannot begin with PRAGMA.'));

/** Says which change has failed. */
function ofChange(error: unknown, version: number): unknown {
  if (!ClusterError.is(error)) return error;
  const { code, fault, advice, stateChanged, retry } = error;
  const message = `Schema migration ${version} failed: ${error.message}`;
  return new ClusterError({ code, fault, message, advice, stateChanged, retry, cause: error });
}

async function versions(cluster: Querying): Promise<readonly string[]> {
  const { rows } = await cluster.query(`SELECT sql FROM ${table} ORDER BY version`, {
    consistency: 'linearizable',
  });
  return rows.map(([sql]) => String(sql));
}

/** Editors and git save one text in several forms. */
const plain = (sql: string | undefined): string | undefined =>
  sql
    ?.replace(/^\uFEFF/, '')
    .replaceAll('\r\n', '\n')
    .trimEnd();

/** Further applied changes belong to a newer version of the application. */
function checkUnchanged(known: readonly string[], changes: readonly string[]): void {
  const at = changes.findIndex((sql, i) => known[i] !== undefined && plain(known[i]) !== plain(sql));
  if (at === -1) return;
  throw new ClusterError({
    code: 'SQL_MIGRATION_CHANGED',
    fault: 'caller',
    message: `Schema migration ${at + 1} differs from the SQL that was applied.`,
    advice: 'Restore its original SQL, and append a new migration.',
    retry: 'useless',
  });
}
