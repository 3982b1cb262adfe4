/**
 * During a table rebuild, views and triggers refer to the dropped table, and SQLite refuses to give its name to the new one. Replicas then
 * retry with `legacy_alter_table`, under which references do not follow the renamed table. A rename that has such references is rejected
 * before it is logged, so replicas of all releases apply the same entries alike.
 */
import type { SqlFailure, SqlResult } from '../../../results.ts';
import type { Connection } from '../../sqlite/connection.ts';
import { outlineOf } from '../../sqlite/depth/outline.ts';
import { namesIn } from '../../../identifiers.ts';

export const isBlocked = ({ error }: SqlFailure): boolean =>
  /^error in (view|trigger) .*no such table/.test(error);

export function withLegacyRename(connection: Connection, run: () => SqlResult): SqlResult {
  const { settings } = connection;
  connection.settings = { ...settings, plainRename: true };
  try {
    return run();
  } finally {
    connection.settings = settings;
  }
}

/** Whether a foreign key, view or trigger still uses the former name of the table that this `ALTER TABLE` has renamed. */
export function leavesReferences(connection: Connection, alter: string): boolean {
  const words = namesIn(alter);
  const [table = '', verb, object] = words.slice(words[3] === '.' ? 4 : 2);
  if (verb !== 'rename' || object !== 'to') return false;
  const findKey = `SELECT 1 FROM sqlite_schema AS s, temp.pragma_foreign_key_list(s.name) AS k
    WHERE s.type = 'table' AND lower(k."table") = ? LIMIT 1`;
  return (
    connection.all(findKey, table).length > 0 ||
    connection
      .all<{ sql: string }>("SELECT sql FROM sqlite_schema WHERE type IN ('view', 'trigger')")
      .some(({ sql }) => outlineOf(sql).names.has(table))
  );
}
