/** What the foreign key policy needs to know about tables. Names are folded. */
import type { SqlValue } from '@cluster/transactions';
import { quotedName } from '../../sqlite/row-ids.ts';

/** A query that sees what the connection's next write would. */
export type Query = (sql: string, ...params: string[]) => Promise<readonly (readonly SqlValue[])[]>;

/** A foreign key. */
export interface Reference {
  readonly child: string;
  readonly columns: readonly string[];
  /** Whether deleting a parent row deletes or updates its children, instead of failing. */
  readonly changesRows: boolean;
}

/** The foreign keys of other tables that refer to this one. */
export async function referencesTo(query: Query, table: string): Promise<readonly Reference[]> {
  const rows = await query(
    `SELECT lower(s.name), json_group_array(k."from"), k.on_delete FROM sqlite_schema AS s, pragma_foreign_key_list(s.name) AS k
     WHERE s.type = 'table' AND s.sql LIKE '%references%' AND lower(s.name) <> ?1 AND lower(k."table") = ?1 GROUP BY s.name, k.id`,
    table,
  );
  return rows.map(([child, columns, onDelete]) => ({
    child: String(child),
    columns: JSON.parse(String(columns)) as string[],
    changesRows: onDelete !== 'NO ACTION' && onDelete !== 'RESTRICT',
  }));
}

export const hasKeys = async (query: Query, table: string): Promise<boolean> =>
  (await query('SELECT 1 FROM pragma_foreign_key_list(?) LIMIT 1', table)).length > 0;

export const hasRows = async (query: Query, table: string, condition = '1'): Promise<boolean> =>
  (await query('SELECT 1 FROM pragma_table_info(?) LIMIT 1', table)).length > 0 &&
  (await query(`SELECT 1 FROM ${quotedName(table)} WHERE ${condition} LIMIT 1`)).length > 0;

/** The first child table in which one of these keys is set. Null if there is none, or the parent is empty. */
export async function usedBy(
  query: Query,
  parent: string,
  keys: readonly Reference[],
): Promise<string | null> {
  for (const { child, columns } of keys)
    if (await hasRows(query, child, columns.map((name) => `${quotedName(name)} NOT NULL`).join(' AND ')))
      return (await hasRows(query, parent)) ? child : null;
  return null;
}

/** The tables in which rows of this one lack their parent, as its keys spell them. None if SQLite cannot check its keys. */
export async function missingParents(query: Query, table: string): Promise<readonly string[]> {
  const rows = await query('SELECT DISTINCT parent FROM pragma_foreign_key_check(?)', table).catch(() => []);
  return rows.map(([parent]) => String(parent));
}

/**
 * A newer table that has one of four conventional names for the replacement of this one. Only Drizzle (and so Payload) and MikroORM use
 * the `generated` ones. The other two count if they share a column with the table, and are not merely its children.
 */
export async function namedCopy(query: Query, table: string): Promise<'generated' | 'conventional' | null> {
  const refers = (from: string): string =>
    `EXISTS (SELECT 1 FROM pragma_foreign_key_list(${from}) WHERE lower("table") = ?1)`;
  const [row] = await query(
    `SELECT max(isGenerated) FROM (
       SELECT name, lower(name) IN ('__new_' || ?1, ?1 || '__temp_alter') AS isGenerated,
         (SELECT count(*) FROM pragma_table_info(?1) AS a, pragma_table_info(s.name) AS b WHERE lower(a.name) = lower(b.name)) AS shared
       FROM sqlite_schema AS s
       WHERE type = 'table' AND lower(name) IN ('__new_' || ?1, ?1 || '__temp_alter', 'new_' || ?1, ?1 || '_new')
         AND rowid > (SELECT rowid FROM sqlite_schema WHERE type = 'table' AND lower(name) = ?1)) AS c
     WHERE isGenerated OR shared = (SELECT count(*) FROM pragma_table_info(?1))
       OR shared > 0 AND (${refers('?1')} OR NOT ${refers('c.name')})`,
    table,
  );
  if ((row?.[0] ?? null) === null) return null;
  return Number(row?.[0]) === 1 ? 'generated' : 'conventional';
}
