/** Checks the foreign keys of all tables, before and after a change that runs without them. */
import { describeError } from '@cluster/core/thread/support';
import type { Connection } from '../../sqlite/connection.ts';
import { isNodeFailure } from '../../sqlite/node-failures.ts';
import { reserved } from '../../sqlite/authorizer.ts';

/** The number of violating rows, by a description that is the same on every replica. */
export type ForeignKeyViolations = ReadonlyMap<string, number>;

export function foreignKeyViolations(connection: Connection): ForeignKeyViolations {
  const broken = new Map<string, number>();
  // Sorted by name: SQLite's own order changes after a restart.
  const tables = connection.all<{ name: string }>(
    `SELECT name FROM temp.pragma_table_list WHERE schema = 'main' AND type = 'table' AND substr(name, 1, ${reserved.length}) <> '${reserved}' ORDER BY name`,
  );
  for (const { name } of tables) {
    try {
      for (const { parent, rows } of connection.all<{ parent: string; rows: number }>(
        'SELECT parent, count(*) AS rows FROM temp.pragma_foreign_key_check(?) GROUP BY parent ORDER BY parent',
        name,
      ))
        broken.set(`rows of ${name} refer to rows of ${parent} that do not exist`, rows);
    } catch (error) {
      // E.g. a key refers to columns that are not unique.
      if (isNodeFailure(error)) throw error;
      broken.set(describeError(error).replace(/\.$/, ''), 1);
    }
  }
  return broken;
}

/** @returns a violation that did not exist before; null if there is none. */
export function newViolation(before: ForeignKeyViolations, now: ForeignKeyViolations): string | null {
  for (const [what, rows] of now) if (rows > (before.get(what) ?? 0)) return what;
  return null;
}
