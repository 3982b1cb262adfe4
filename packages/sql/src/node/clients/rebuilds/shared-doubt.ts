/** Refuses the statements of a token in `sharedPragmas` that could lose rows if its setting is not the one that the client means. */
import { parseStatements, type Statement } from '../../../statements.ts';
import { outlineOf } from '../../sqlite/depth/outline.ts';
import { SqliteError } from '../sqlite-error.ts';
import type { SharedPragma } from './pragma-records.ts';
import { childrenOf, mayRunActions, namedCopy, type Query, rolesOf } from './schema-queries.ts';
import type { SharedSetting } from './shared-register.ts';
import { replacesTable, tableStatements } from './table-statements.ts';

export type Doubts = Record<SharedPragma, SharedSetting['doubt']>;

/** Whether a write needs {@link checkWrite}. */
export const isInDoubt = (doubts: Doubts, sql: string): boolean =>
  doubts.foreign_keys === 'overridden' ||
  (doubts.foreign_keys === 'overlapping' && /\bdrop\b/i.test(sql)) ||
  (doubts.legacy_alter_table === 'overridden' && /\brename\b/i.test(sql));

/** @throws SqliteError */
export async function checkWrite(doubts: Doubts, sql: string, query: Query): Promise<void> {
  const statements = tableStatements(sql);
  for (const [at, { kind, table }] of statements.entries()) {
    if (kind !== 'drop' && kind !== 'rename') continue;
    if (kind === 'rename' && doubts.legacy_alter_table === 'overridden')
      throw overridden('legacy_alter_table');
    if (doubts.foreign_keys === 'overridden' && (await rolesOf(query, table)).isParent)
      throw overridden('foreign_keys');
    if (kind !== 'drop' || doubts.foreign_keys !== 'overlapping') continue;
    const isRebuild = replacesTable(statements, at) || (await namedCopy(query, table, true)) !== null;
    const [child] = isRebuild ? await childrenOf(query, table, /CASCADE|SET/) : [];
    if (child !== undefined) throw overlapping(table, child);
  }
  if (doubts.foreign_keys !== 'overridden') return;
  for (const statement of parseStatements(sql))
    if (await mayCascade(statement, query)) throw overridden('foreign_keys');
}

async function mayCascade({ sql, changesRows }: Statement, query: Query): Promise<boolean> {
  const onlyInserts = !/\b(?:delete|replace|update)\b/i.test(sql);
  for (const table of changesRows ? outlineOf(sql).targets : [])
    if (await mayRunActions(query, table, onlyInserts)) return true;
  return false;
}

const overridden = (name: SharedPragma): SqliteError =>
  new SqliteError(
    'SQLITE_ERROR',
    `The statement was refused: its effect depends on PRAGMA ${name}, which this connection has set, and another connection of the token has reset. ` +
      `Send the PRAGMA that you mean on this connection, outside a transaction, and retry.`,
  );

const overlapping = (table: string, child: string): SqliteError =>
  new SqliteError(
    'SQLITE_ERROR',
    `DROP TABLE ${table} was refused: another migration with this token may have turned foreign keys on during this table rebuild, so rows of ${child} would be deleted or changed. ` +
      `To keep them, send PRAGMA foreign_keys = OFF again, and continue from there. ` +
      `To cascade, first run DELETE FROM ${table} as a separate statement.`,
  );
