/** Corrects the views and triggers in the schema, which SQLite compiles itself: see `group-order.ts`. */
import type { Connection } from '../../sqlite/connection.ts';
import { storedMayNeedSort } from '../../sqlite/view-inlining.ts';

/** @param view a new view. Then only the definitions that were stored before it can need a correction, if one names it. */
export function sortStoredGroups(connection: Connection, view?: string): void {
  const definitions = "FROM main.sqlite_schema WHERE type IN ('view', 'trigger')";
  // Quotes within the name may be doubled.
  const [mention] = view?.split(/["'`]/) ?? [];
  const mentions = `SELECT 1 ${definitions} AND instr(lower(sql), ?) LIMIT 2`;
  if (mention !== undefined && connection.all(mentions, mention).length < 2) return;
  const changes = connection
    .all<{ id: number; sql: string }>(`SELECT rowid AS id, sql ${definitions} AND ${storedMayNeedSort}`)
    .flatMap(({ id, sql }) => {
      const sorted = connection.withSortedGroups(sql);
      return sorted === sql ? [] : { id, sorted };
    });
  if (changes.length === 0) return;
  connection.editSchema(() => {
    for (const { id, sorted } of changes)
      connection.run('UPDATE main.sqlite_schema SET sql = ? WHERE rowid = ?', sorted, id);
  });
}
