/** Applies schema migrations, each exactly once in the cluster. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '@cluster/core';
import { onAbort } from '@cluster/core/support';
import type { DatabaseManager, QueryResult, SqlValue } from '@cluster/transactions';
import { calls } from '../../arguments.ts';
import { dropsTable } from '../../declared-settings.ts';
import { selectedManager, selectorIn, type ShardOptions } from '../clients/selected-database.ts';
import { localReplicas } from '../transactions/local-replica.ts';
import { controlStatement } from '../sqlite/control-statements.ts';
import { decodeText } from './decode-text.ts';
import { joined } from './import-parts.ts';
import { invalidScript } from './import-errors.ts';
import { createTable, recordVersion, table } from './migration-table.ts';
import { isIgnoredCommand, LineEndings, ScriptReader, type ScriptStatement } from './script-reader.ts';
import { isVacuum, vacuumSql } from '../apply/vacuum.ts';

/** A manager or a client. */
export interface Querying {
  query(
    sql: string,
    options?: {
      readonly params?: readonly SqlValue[];
      readonly consistency?: 'linearizable';
      readonly signal?: AbortSignal;
    },
  ): Promise<Pick<QueryResult, 'columns' | 'rows' | 'rowsAffected'>>;
}

/** The manager or client, with all its queries in the database that the options select. */
export async function selectedDatabase(
  call: string,
  cluster: Querying,
  options: ShardOptions,
): Promise<Querying> {
  const selector = selectorIn(call, options);
  if (selector === null) return cluster;
  if ('forShard' in cluster) return selectedManager(cluster as DatabaseManager, selector);
  return { query: (sql, given) => cluster.query(sql, { ...given, ...selector }) };
}

/** What `migrate()` is doing. */
export interface MigrationProgress {
  /** The number of the migration, from 1. It is 0 until the applied ones are known. */
  readonly migration: number;
  /** How many were passed to `migrate()`. */
  readonly total: number;
  /**
   * - `waiting`: for another long write, such as the same migration from another node.
   * - `dry-run`: checking that a statement ends. Only a replica reports it; a gateway or client says `applying`.
   * - `applying`: the replicas execute it.
   * - `done`: it is applied, by this call or by another.
   */
  readonly phase: 'waiting' | 'dry-run' | 'applying' | 'done';
  /** Since this call began to work on this migration. */
  readonly elapsedMs: number;
}

/** Options of `migrate()`. */
export interface MigrateOptions extends ShardOptions {
  /** Ends the call, and a dry run. A migration that is already in the Raft log is still applied. */
  readonly signal?: AbortSignal | undefined;
  /** Called when a migration begins and ends, and every second in between. */
  readonly onProgress?: ((progress: MigrationProgress) => void) | undefined;
}

const retryMs = 100;
const progressMs = 1000;

/**
 * Applies the pending schema migrations in order, each atomically, however long they take. Call it on every node after startup; the first
 * node applies them, and the others wait. Append new migrations, and never edit an applied one. Line endings, a byte order mark and
 * trailing whitespace are ignored.
 *
 * A migration that drops a table runs with foreign keys off, so it can rebuild the table. All foreign keys are checked at its end. A
 * `VACUUM` in a migration runs after its other statements have committed.
 * @param changes scripts, as strings or as the bytes of their files: UTF-8, or UTF-16 with a byte order mark.
 * @returns how many migrations this call has applied.
 * @throws ClusterError `SQL_MIGRATION_CHANGED`, `MANAGER_ABORTED`, or the error of the database for a migration.
 */
export async function migrate(
  cluster: Querying,
  changes: readonly (string | Uint8Array)[],
  options: MigrateOptions = {},
): Promise<number> {
  calls.check('migrate', { changes }, options);
  const run = new MigrationRun(
    await selectedDatabase('migrate', cluster, options),
    await Promise.all(changes.map(textOf)),
    options,
  );
  const timer = setInterval(() => run.report(), progressMs);
  try {
    return await run.applyAll();
  } finally {
    clearInterval(timer);
  }
}

class MigrationRun {
  readonly #cluster: Querying;
  readonly #changes: readonly string[];
  readonly #onProgress: MigrateOptions['onProgress'];
  /** Aborts with the caller's signal, and with the error of `onProgress`. */
  readonly #cancel = new AbortController();
  readonly #signal: AbortSignal | undefined;
  #migration = 0;
  #phase: MigrationProgress['phase'] = 'waiting';
  #sinceMs = performance.now();

  constructor(cluster: Querying, changes: readonly string[], { onProgress, signal }: MigrateOptions) {
    this.#cluster = cluster;
    this.#changes = changes;
    this.#onProgress = onProgress;
    this.#signal = signal;
  }

  async applyAll(): Promise<number> {
    const changes = this.#changes;
    const stopListening = onAbort(this.#signal, () => this.#cancel.abort(this.#signal?.reason));
    try {
      await this.#ensureTable();
      let made = 0;
      for (let known = await this.#versions(); ; known = await this.#versions()) {
        checkUnchanged(known, changes);
        if (known.length >= changes.length) return made;
        made += Number(await this.#apply(known.length + 1));
      }
    } finally {
      stopListening();
    }
  }

  report(phase = this.#phase): void {
    this.#phase = phase;
    const local = localReplicas.get((this.#cluster as { readonly database?: object }).database ?? this);
    try {
      this.#onProgress?.({
        migration: this.#migration,
        total: this.#changes.length,
        phase: phase === 'applying' && local?.checksMigration === true ? 'dry-run' : phase,
        elapsedMs: Math.round(performance.now() - this.#sinceMs),
      });
    } catch (error) {
      this.#cancel.abort(error);
    }
  }

  /** A database that rejects writes for lack of space must not keep the application from starting, if no migration is pending. */
  async #ensureTable(): Promise<void> {
    try {
      await this.#write(createTable);
    } catch (error) {
      if (!ClusterError.is(error) || error.code !== 'SQL_DISK_FULL') throw error;
      await this.#versions(false).catch(() => Promise.reject(error));
    }
  }

  /** @returns false if another node has applied it. */
  async #apply(version: number): Promise<boolean> {
    const given = this.#changes[version - 1] as string;
    let vacuums = false;
    [this.#migration, this.#sinceMs] = [version, performance.now()];
    this.report('applying');
    let isMine = true;
    try {
      const statements = statementsOf(given);
      vacuums = statements.some(({ sql }) => isVacuum(sql));
      const sql = joined(statements.filter((one) => !isVacuum(one.sql)));
      const text = `${dropsTable(sql) ? 'PRAGMA foreign_keys = OFF; ' : ''}${recordVersion} ${sql}`;
      await this.#write(text, [version, given]);
    } catch (error) {
      if (this.#cancel.signal.aborted) throw error;
      if ((await this.#versions()).length < version) throw migrationError(error, version);
      isMine = false;
    }
    if (vacuums && isMine) await this.#write(vacuumSql);
    this.report('done');
    this.#phase = 'waiting';
    return isMine;
  }

  /** Waits for as long as another long write blocks it. */
  async #write(sql: string, params: readonly SqlValue[] = []): Promise<void> {
    const phase = this.#phase;
    for (;;) {
      try {
        this.#phase = phase;
        await this.#cluster.query(sql, { params, signal: this.#cancel.signal });
        return;
      } catch (error) {
        if (!ClusterError.is(error) || error.code !== 'MANAGER_WRITES_BLOCKED') throw error;
        this.report('waiting');
        await sleep(retryMs);
      }
    }
  }

  async #versions(mayRetry = true): Promise<readonly string[]> {
    const options = { consistency: 'linearizable', signal: this.#cancel.signal } as const;
    try {
      const { rows } = await this.#cluster.query(`SELECT sql FROM ${table} ORDER BY version`, options);
      return rows.map(([sql]) => String(sql));
    } catch (error) {
      if (!ClusterError.is(error) || error.fault === 'caller' || !mayRetry) throw error;
      // While a replica is down, reads wait for a long write. A write distinguishes that from an unavailable cluster.
      const startMs = performance.now();
      await this.#write(createTable);
      return this.#versions(performance.now() - startMs > progressMs);
    }
  }
}

/** A string is stored as it was given, and may have been applied already. So only bytes are validated here. */
async function textOf(change: string | Uint8Array, at: number): Promise<string> {
  if (typeof change === 'string') return change;
  let text = '';
  try {
    for await (const piece of decodeText(change, 'script')) text += piece;
  } catch (error) {
    throw migrationError(error, at + 1);
  }
  return text;
}

/** The statements of a migration, without its `BEGIN` and `COMMIT`: it is one transaction anyway. */
function statementsOf(script: string): readonly ScriptStatement[] {
  if (script.includes('\0'))
    throw invalidScript(
      script.slice(0, script.indexOf('\0')).split('\n').length,
      'it contains a NUL character.',
      'If the file is UTF-16, pass its bytes instead of a string.',
    );
  // A released program's migration must store the same strings on a new cluster as it did on an old one.
  const reader = new ScriptReader(new LineEndings('keep'));
  return [...reader.add(script), ...reader.end()].filter(
    (one) => !isIgnoredCommand(one) && !isBeginOrCommit(one.sql),
  );
}

function isBeginOrCommit(sql: string): boolean {
  try {
    return /^(?:begin|commit)$/.test(controlStatement(sql)?.kind ?? '');
  } catch {
    // The write reports the malformed statement.
    return false;
  }
}

/** Adds the number of the failed migration to the error. */
function migrationError(error: unknown, version: number): unknown {
  if (!ClusterError.is(error)) return error;
  const { code, fault, advice, stateChanged, retry } = error;
  const message = `Schema migration ${version} failed: ${error.message}`;
  return new ClusterError({ code, fault, message, advice, stateChanged, retry, cause: error });
}

/** Editors and git save the same script in several forms. */
const plain = (sql: string | undefined): string | undefined =>
  sql
    ?.replace(/^\uFEFF/, '')
    .replaceAll('\r\n', '\n')
    .trimEnd();

/** Further applied migrations belong to a newer version of the application. */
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
