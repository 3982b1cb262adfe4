/** Applies changes of the schema, each once in the whole cluster. */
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
const patienceMs = 10_000;
const againMs = 100;

/**
 * Applies all changes of the schema that have not been applied yet, in order. Each is applied with all its statements, or not at all. Call
 * it on every node after the start; the first node applies them. Add new changes at the end, and never edit an applied one. Line ends, a
 * byte-order mark and space at the end do not matter.
 *
 * A change that drops a table may rebuild it: rows that refer to it stay, and all foreign keys are checked at the end of the change.
 * @returns how many changes this call has applied.
 * @throws ClusterError `SQL_MIGRATION_CHANGED`, `SQL_NODES_OUTDATED`, or the error of the database for a change.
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
 * Repeats a write with settings while the cluster finds out whether all nodes can apply it.
 * @throws ClusterError `SQL_NODES_OUTDATED`, or the error of the write
 */
export async function whenUpToDate<T>(write: () => Promise<T>): Promise<T> {
  for (let waitedMs = 0; ; waitedMs += againMs) {
    try {
      return await write();
    } catch (error) {
      if (!isOutdated(error)) throw error;
      if (waitedMs >= patienceMs) throw outdated();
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
  const message = `Change ${version} of the schema: ${error.message}`;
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
    message: `Change ${at + 1} of the schema was made with another text.`,
    advice: 'Leave it as it was made, and add a new change at the end.',
    retry: 'useless',
  });
}
