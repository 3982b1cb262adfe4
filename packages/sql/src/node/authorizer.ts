/**
 * Decides what a statement may do. SQLite asks for each table, function and setting while it compiles, so the decision does not depend on
 * how a text is written. Everything unknown is refused.
 */
import { functionsOfOldWrites, functionsOfQueries, functionsOfWrites } from '../functions.ts';
import { codes } from './driver.ts';

/** Prefix of our own tables. */
export const reserved = '_cluster_';

/** Actions that are allowed on all tables, ours included. */
const harmless = new Set([
  codes.SQLITE_SELECT,
  codes.SQLITE_RECURSIVE,
  codes.SQLITE_ANALYZE,
  codes.SQLITE_REINDEX,
]);
const ofTheSchema = new Set([
  codes.SQLITE_ALTER_TABLE,
  codes.SQLITE_CREATE_INDEX,
  codes.SQLITE_CREATE_TABLE,
  codes.SQLITE_CREATE_TRIGGER,
  codes.SQLITE_CREATE_VIEW,
  codes.SQLITE_DROP_INDEX,
  codes.SQLITE_DROP_TABLE,
  codes.SQLITE_DROP_TRIGGER,
  codes.SQLITE_DROP_VIEW,
  codes.SQLITE_DROP_VTABLE,
]);
const ofTables = new Set([codes.SQLITE_READ, codes.SQLITE_INSERT, codes.SQLITE_UPDATE, codes.SQLITE_DELETE]);
/** Changes of these tables change the plans of later statements. */
const statistics = /^sqlite_stat\d$/;
const modules = new Set(['fts5']);
/** An R-Tree could never be made: it needs a setting that is refused. By the rules 0, that is the reason. */
const oldModules = new Set(['fts5', 'rtree', 'rtree_i32']);
/** Pragmas that describe the schema, as in `SELECT * FROM pragma_table_info('t')`. */
export const descriptions = new Set([
  'foreign_key_list',
  'index_info',
  'index_list',
  'index_xinfo',
  'table_info',
  'table_list',
  'table_xinfo',
]);
/** Functions that the engine calls itself, for ALTER TABLE and ANALYZE. Statements cannot call them. */
const internal = /^(sqlite_(rename_(column|table|test|quotefix)|drop_column)|stat_(init|push|get))$/;
/** Tables without data, which describe this connection or this file. */
const ofThisFile = new Set(['dbstat', 'sqlite_dbpage', 'sqlite_stmt', 'bytecode', 'tables_used']);

/** The purpose of a statement. `create` and `alter` change the schema. All but queries run on every replica. */
export type Purpose = 'query' | 'write' | 'create' | 'alter';

/** Whether SQLite may choose other plans after a statement that does this. */
export const changesPlans = (action: number, first: string | null): boolean =>
  ofTheSchema.has(action) ||
  action === codes.SQLITE_ANALYZE ||
  (action !== codes.SQLITE_READ && ofTables.has(action) && statistics.test(first ?? ''));

/**
 * Why the action is refused; null when it is allowed.
 * @param rules see `newestRules`. The reason is a result, which has to be the same in every release.
 */
export function refusalOf(
  purpose: Purpose,
  rules: number,
  action: number,
  first: string | null,
  second: string | null,
): string | null {
  if (harmless.has(action)) return null;
  if (ofTheSchema.has(action)) return (first ?? '').startsWith(reserved) ? reservedName : null;
  if (ofTables.has(action))
    return refusalOfTable(purpose, rules, first ?? '', action === codes.SQLITE_READ ? (second ?? '') : null);
  switch (action) {
    case codes.SQLITE_FUNCTION: {
      const name = (second ?? '').toLowerCase();
      const ofWrites = rules === 0 ? functionsOfOldWrites : functionsOfWrites;
      const known = purpose === 'query' ? functionsOfQueries : ofWrites;
      return known.has(name) || internal.test(name) ? null : `the function ${name} is not offered`;
    }
    case codes.SQLITE_PRAGMA:
      // Full-text tables use `data_version`.
      return first === 'data_version' || (purpose === 'query' && descriptions.has(first ?? ''))
        ? null
        : `the setting ${first} is not offered`;
    case codes.SQLITE_CREATE_VTABLE:
      return (rules === 0 ? oldModules : modules).has(second ?? '')
        ? null
        : `tables of the kind ${second} are not offered`;
    default:
      return 'temporary tables, other files and transactions of a connection are not offered';
  }
}

const reservedName = `names that begin with ${reserved} belong to the cluster`;

/** @param column the column that is read; empty when it does not matter which, null when the table is changed. */
function refusalOfTable(
  purpose: Purpose,
  rules: number,
  table: string,
  column: string | null,
): string | null {
  if (table.startsWith(reserved)) return reservedName;
  if (ofThisFile.has(table)) return `${table} tells of one copy only`;
  if (
    table.startsWith('pragma_') &&
    (purpose !== 'query' || !descriptions.has(table.slice('pragma_'.length)))
  )
    return `${table} tells of one copy only`;
  // Each copy has its own order of tables, and its own pages. SQLite itself reads them to change the schema.
  const isOwnRead = purpose === 'alter' || (purpose === 'create' && column === 'ROWID');
  // SQLite tells this name only for `count(*)`, which was overlooked by the rules 0.
  const isSchema = table === 'sqlite_master' || (rules > 0 && table === 'sqlite_schema');
  if (purpose !== 'query' && column !== null && isSchema && !isOwnRead)
    return 'sqlite_schema tells of one copy only';
  return null;
}
