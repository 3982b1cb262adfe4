/**
 * The table in which `migrate()` records the applied migrations.
 *
 * Rails, dbmate and golang-migrate have a `schema_migrations` too, and beside theirs we use the alternate name. Ours never moves by
 * itself, because a node of 0.10 would run every migration again. The alternate table is created only while ours does not exist, and takes
 * precedence from then on. So all callers that look after their own CREATE agree on one table.
 */
import { ClusterError } from '@cluster/core';
import { reworded } from './import-errors.ts';

export const table = 'schema_migrations';
export const alternateTable = 'cluster_schema_migrations';

const columns = 'version INTEGER PRIMARY KEY, sql TEXT NOT NULL, made_at TEXT DEFAULT CURRENT_TIMESTAMP';

const count = (name: string, names?: string): string =>
  `(SELECT count(*) FROM pragma_table_info('${name}')${names === undefined ? '' : ` WHERE name IN (${names})`})`;
const isOurs = `${count(table, "'version', 'sql', 'made_at'")} = 3`;
/** One row of flags: the alternate table exists; `schema_migrations` exists; it is ours; it has the columns that 0.10 uses. */
export const shapeSql = `SELECT ${count(alternateTable)} > 0, ${count(table)} > 0, ${isOurs}, ${count(table, "'version', 'sql'")} = 2`;

/** Fails the write if the condition holds. */
const failIf = (name: string, condition: string): string =>
  `INSERT INTO ${name} (version, sql) SELECT 0, NULL WHERE ${condition}`;

export const createTable = (name: string): string => `CREATE TABLE IF NOT EXISTS ${name} (${columns})`;

/**
 * Fails if ours has been created meanwhile. A write cannot read the schema, so it tests what the names resolve to: a column that the table
 * lacks is taken from the outer query.
 * @param isTaken whether a user's table has our name.
 */
export function createAlternate(isTaken: boolean): string {
  const hasOurColumns = `(SELECT (SELECT sql IS NULL AND made_at IS NULL FROM (SELECT 1) LEFT JOIN ${table} ON 0) FROM (SELECT 1 AS sql, 1 AS made_at))`;
  const check = isTaken
    ? failIf(alternateTable, hasOurColumns)
    : `CREATE VIEW ${table} AS SELECT 1; DROP VIEW ${table}`;
  return `${createTable(alternateTable)}; ${check}`;
}

/** It comes first, so a migration that another node has applied fails before it does any work. */
export const recordVersion = (name: string): string => `INSERT INTO ${name} (version, sql) VALUES (?1, ?2);`;

/** Ends a migration that may have dropped or emptied the table, after which every migration would run again. */
export const checkRecorded = (name: string): string =>
  failIf(name, `NOT EXISTS (SELECT 1 FROM ${name} WHERE version = ?1)`);

/** Whether `migrate()` has sent this SQL, without its settings. */
export const isMigration = (sql: string): boolean =>
  [table, alternateTable].some((name) => sql.trimStart().startsWith(recordVersion(name)));

/** Whether a script creates a table of its own with our name. */
export const createsTable = (script: string): boolean =>
  /^\s*CREATE\s+TABLE\s+(?:IF\s+NOT\s+EXISTS\s+)?["'`[]?schema_migrations\b/im.test(script);

/** Adds the remedy to the error of a script whose own `schema_migrations` has met ours. */
export const withNameClash = (error: unknown): unknown =>
  namesTable(error)
    ? reworded(error, {
        advice: `migrate() records its migrations in ${table}. To free that name, run \`ALTER TABLE ${table} RENAME TO ${alternateTable}\` once no node or client of 0.10 calls migrate().`,
      })
    : error;

export const namesTable = (error: unknown): error is ClusterError =>
  ClusterError.is(error) && error.code === 'SQL_REJECTED' && /\bschema_migrations\b/i.test(error.message);
