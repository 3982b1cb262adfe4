/**
 * Keeps a table rebuild (https://sqlite.org/lang_altertable.html, section 7) from deleting the rows of other tables.
 *
 * Migration tools send `PRAGMA foreign_keys = OFF` first. But libSQL clients open a stream for each statement, so the `DROP TABLE` arrives
 * with foreign keys on, perhaps at another node. Applying the PRAGMA to all streams of its token would corrupt the writes of other
 * applications. So foreign keys are turned off only if the token has sent it and the table has a replacement. If either is in doubt, the
 * statement is refused.
 *
 * The node that accepts the statement decides, and logs an ordinary script with foreign keys on or off. So replicas of any release apply it
 * alike.
 */
import type { SqlResult } from '../../../results.ts';
import { SqliteError } from '../sqlite-error.ts';
import type { PragmaStatus, SharedPragma } from './shared-pragmas.ts';
import { type Query, type TableCopy, TableGraph } from './table-copies.ts';
import { replacesTable, tableStatements } from './table-statements.ts';

export const oneConnectionAdvice =
  'run the PRAGMAs and the rebuild on one connection: as one SQL string, or with `cluster sql`';

/** Examines the statements of one connection that has foreign keys on. */
export class RebuildGuard {
  readonly #statusOf: (name: SharedPragma) => Promise<PragmaStatus>;
  readonly #query: Query;

  constructor(statusOf: (name: SharedPragma) => Promise<PragmaStatus>, query: Query) {
    this.#statusOf = statusOf;
    this.#query = query;
  }

  /**
   * Whether these SQL strings, which run atomically, drop a table as part of a rebuild.
   * @throws SqliteError if that is in doubt, and they would change other tables.
   */
  async needsKeysOff(strings: readonly string[], isInTransaction: boolean): Promise<boolean> {
    const statements = strings.flatMap(tableStatements);
    let status: PragmaStatus | undefined;
    let graph: TableGraph | undefined;
    for (const [at, { kind, table }] of statements.entries()) {
      if ((kind !== 'drop' && kind !== 'rename') || !(await this.#mayBeReferenced(table))) continue;
      status ??= await this.#statusOf('foreign_keys');
      if (
        kind === 'rename' &&
        (status === 'default' || (await this.#statusOf('legacy_alter_table')) !== 'changed')
      )
        continue;
      // The author of a script without the PRAGMA may rely on the cascade.
      if (status === 'default' && statements.length > 1) return false;
      graph ??= await TableGraph.read(this.#query);
      if (graph.referencesTo(table).length === 0) continue;
      if (kind === 'rename') throw renameRefused(table);
      // A replay can fail, so a transaction avoids it if no row is at stake, as in the migrations of a new database.
      if (isInTransaction && statements.length === 1 && (await graph.affectedByDrop(table, true)) === null)
        return false;
      if (replacesTable(statements, at) || (await isRebuild(graph, table, status))) return true;
    }
    return false;
  }

  /** Whether the statement is the last step of a rebuild, and has failed only because a view or trigger refers to the dropped table. */
  async isBlockedRename(sql: string, result: SqlResult): Promise<boolean> {
    if (result.ok || !/^error in (?:view|trigger) .*no such table/.test(result.error)) return false;
    if (tableStatements(sql)[0]?.kind !== 'rename') return false;
    return (
      (await this.#statusOf('foreign_keys')) !== 'default' ||
      (await this.#statusOf('legacy_alter_table')) !== 'default'
    );
  }

  /** A cheap test, so that most statements depend on neither the control store nor further queries. */
  async #mayBeReferenced(table: string): Promise<boolean> {
    const sql =
      "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND lower(name) <> ? AND sql LIKE ? LIMIT 1";
    return (await this.#query(sql, table, `%references%${table.replace(/["'`]/g, '%')}%`)).length > 0;
  }
}

/** @throws SqliteError */
async function isRebuild(graph: TableGraph, table: string, status: PragmaStatus): Promise<boolean> {
  // Even without a record, the PRAGMA may have been acknowledged by a node that had no quorum.
  const copy = await graph.copyOf(table, status !== 'default');
  if (copy === null) return false;
  if (status === 'changed' && copy.kind !== 'backup') return true;
  if (status === 'doubtful' && copy.kind === 'generated') return true;
  const affected = await graph.affectedByDrop(table);
  if (affected !== null) throw dropRefused(table, copy, affected);
  return false;
}

function dropRefused(table: string, { name, kind }: TableCopy, affected: string): SqliteError {
  const advice =
    kind === 'backup'
      ? oneConnectionAdvice
      : `drop ${name}, and run the migration again with PRAGMA foreign_keys = OFF directly before DROP TABLE, or before its transaction`;
  return new SqliteError(
    'SQLITE_ERROR',
    `DROP TABLE ${table} was refused: ${name} looks like its copy in a table rebuild, but foreign keys are on, so rows of ${affected} would be deleted or changed. ` +
      `To keep them, ${advice}. To cascade, run DELETE FROM ${table} first.`,
  );
}

const renameRefused = (table: string): SqliteError =>
  new SqliteError(
    'SQLITE_ERROR',
    `Renaming ${table} was refused: PRAGMA legacy_alter_table = ON was sent on another connection, so foreign keys would follow the table to its new name. ` +
      `To prevent that, ${oneConnectionAdvice}. To allow it, send PRAGMA legacy_alter_table = OFF.`,
  );
