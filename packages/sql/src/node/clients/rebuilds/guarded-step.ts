/** Checks each `DROP TABLE` directly before it runs, in the same transaction, so that no earlier or concurrent write escapes the check. */
import { noRows, type SqlSuccess } from '../../../results.ts';
import type { SqlStep } from '../../../script.ts';
import { parseStatements } from '../../../statements.ts';
import { withExactValues } from '../../../values.ts';
import { namesIn } from '../../../identifiers.ts';
import type { OpenTransaction } from '../open-transaction.ts';
import { childrenOf, type Query, withDependents } from './schema-queries.ts';
import { tableStatements } from './table-statements.ts';

/** Dropping `table` deletes or changes rows of `child`. */
export interface Cascade {
  readonly table: string;
  readonly child: string;
}

export const queryIn =
  (transaction: OpenTransaction): Query =>
  async (sql, ...params) =>
    (await transaction.run({ kind: 'sql', ...withExactValues({ sql, params }) })).rows;

/** Those that one statement would cause now. */
export async function cascadesOf(query: Query, sql: string): Promise<readonly Cascade[]> {
  const [statement] = tableStatements(sql);
  if (statement?.kind !== 'drop') return [];
  const { table } = statement;
  return (await childrenOf(query, table, /CASCADE|SET/)).map((child) => ({ table, child }));
}

/** Runs the statements of a step one by one, atomically. @returns its result, or the cascade for which it was undone. */
export async function runGuarded(transaction: OpenTransaction, step: SqlStep): Promise<SqlSuccess | Cascade> {
  const [query, parts, name] = [queryIn(transaction), parseStatements(step.sql), 'guarded_step'];
  let [result, isDone] = [noRows, false];
  await transaction.run({ kind: 'savepoint', name });
  try {
    for (const [at, { sql, paramCount }] of parts.entries()) {
      for (const cascade of await cascadesOf(query, sql))
        if (!(await dropsAllTraces(query, cascade, parts.slice(at)))) return cascade;
      const next = await transaction.run({ ...step, sql, params: step.params.slice(0, paramCount) });
      result = { ...next, rowsAffected: result.rowsAffected + next.rowsAffected };
    }
    isDone = true;
    return result;
  } finally {
    if (transaction.isOpen && !isDone) await transaction.run({ kind: 'rollback', name });
    if (transaction.isOpen) await transaction.run({ kind: 'release', name });
  }
}

/** Whether the statements drop every table that the cascade can reach, before anything may read it. */
async function dropsAllTraces(
  query: Query,
  { child }: Cascade,
  statements: readonly { readonly sql: string; readonly verb: string }[],
): Promise<boolean> {
  const reached = new Set(await withDependents(query, [child]));
  const schema = await query('SELECT lower(tbl_name), sql FROM sqlite_schema WHERE sql NOT NULL');
  const objects = schema.map(([table, sql]) => ({
    table: String(table),
    names: new Set(namesIn(String(sql))),
  }));
  // Views and triggers read them, too.
  const readers = new Set(reached);
  for (const name of readers) for (const { table, names } of objects) if (names.has(name)) readers.add(table);
  for (const { sql, verb } of statements) {
    if (reached.size === 0) break;
    if (verb === 'drop') for (const { table } of tableStatements(sql)) reached.delete(table);
    else if ([...(await withDependents(query, namesIn(sql)))].some((name) => readers.has(name))) break;
  }
  return reached.size === 0;
}
