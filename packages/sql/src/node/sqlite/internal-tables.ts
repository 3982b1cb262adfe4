/**
 * Hides the internal tables from schema queries. Tools show every table that they find, and their migrations drop the ones that they do not
 * know.
 */
import { sqlTokens } from '@cluster/transactions/thread';
import { reserved } from './authorizer.ts';

/** The lists of tables that a query can read, and their column with the name of the table. */
const lists = new Map([
  ['sqlite_master', 'tbl_name'],
  ['sqlite_schema', 'tbl_name'],
  ['sqlite_temp_master', 'tbl_name'],
  ['sqlite_temp_schema', 'tbl_name'],
  ['pragma_table_list', 'name'],
]);

/** The query, with table lists that omit the internal tables. They shadow those of SQLite, whatever the query does with them. */
export function withoutInternalTables(sql: string): string {
  if (!/sqlite_(?:temp_)?(?:master|schema)|pragma_table_list/i.test(sql)) return sql;
  const tokens = Array.from(sqlTokens(sql), ({ start, end }) => {
    const word = sql.slice(start, end).toLowerCase();
    return { start, word: word.replace(/^["'`[](.*)["'`\]]$/, '$1') };
  });
  const used = new Set<string>();
  let [text, copied] = ['', 0];
  for (const [at, { start, word }] of tokens.entries()) {
    if (!lists.has(word)) continue;
    used.add(word);
    const [schema, dot] = tokens.slice(Math.max(0, at - 2), at);
    if (schema?.word !== 'main' || dot?.word !== '.') continue;
    // `main.sqlite_schema` could not be shadowed.
    text += sql.slice(copied, schema.start);
    copied = start;
  }
  // Tools sort the schema by rowid. A shadow can only have it as a column, which `*` would return.
  const hasStar = tokens.some(({ word }, at) => word === '*' && tokens[at - 1]?.word !== '(');
  const columns = !hasStar && tokens.some(({ word }) => word === 'rowid') ? 'rowid AS rowid, *' : '*';
  const shadows = Array.from(used, (name) => {
    const list = `${name.includes('_temp_') ? 'temp' : 'main'}.${name}`;
    return `${name} AS (SELECT ${columns} FROM ${list} WHERE substr(${lists.get(name)}, 1, ${reserved.length}) <> '${reserved}')`;
  });
  return withCommonTables(text + sql.slice(copied), shadows);
}

/** The query with further common table expressions, which shadow the tables of the same names. */
export function withCommonTables(sql: string, definitions: readonly string[]): string {
  if (definitions.length === 0) return sql;
  const list = definitions.join(', ');
  let withEnd: number | null = null;
  // `EXPLAIN` can come first.
  for (const { start, end } of sqlTokens(sql)) {
    const word = sql.slice(start, end).toLowerCase();
    if (withEnd !== null) {
      const at = word === 'recursive' ? end : withEnd;
      return `${sql.slice(0, at)} ${list},${sql.slice(at)}`;
    }
    if (word === 'with') withEnd = end;
    else if (word === 'select' || word === 'values')
      return `${sql.slice(0, start)}WITH ${list} ${sql.slice(start)}`;
  }
  return sql;
}
