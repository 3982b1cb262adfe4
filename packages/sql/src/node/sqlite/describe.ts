/** Finds the result columns of a user's SQL without executing it. */
import { noRows, type SqlResult } from '../../results.ts';
import { parseStatements } from '../../statements.ts';
import type { Connection } from './connection.ts';
import { withoutInternalTables } from './internal-tables.ts';

/** A result with the columns of the last statement and no rows, or why that does not compile. */
export function describeOn(connection: Connection, sql: string): SqlResult {
  connection.output = 'typed';
  return connection.asUser('describe', () => {
    const last = parseStatements(sql).at(-1);
    const columns = last === undefined ? [] : connection.describe(withoutInternalTables(last.sql));
    return { ...noRows, columns: columns.map(({ name }) => name), types: columns.map(({ type }) => type) };
  });
}
