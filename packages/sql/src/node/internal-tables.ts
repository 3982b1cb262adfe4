/**
 * Hides the tables of the cluster from queries about the schema. Tools show every table that they find there, and their migrations drop what they do
 * not know.
 */
import { sqlTokens } from '@cluster/transactions/thread';
import { reserved } from './authorizer.ts';

/** The lists of tables that a query can read, and their column with the name of the table. */
const lists = new Map([
  ['sqlite_master', 'tbl_name'],
  ['sqlite_schema', 'tbl_name'],
  ['pragma_table_list', 'name'],
]);

/** The query, with lists of tables that lack our own. They shadow those of SQLite, whatever the query does with them. */
export function withoutInternalTables(sql: string): string {
  if (!/sqlite_master|sqlite_schema|pragma_table_list/i.test(sql)) return sql;
  const tokens = Array.from(sqlTokens(sql), ({ start, end }) => {
    const word = sql.slice(start, end).toLowerCase();
    return { start, end, word: word.replace(/^["`[](.*)["`\]]$/, '$1') };
  });
  const used = new Set<string>();
  /** Where something is cut out of the text. */
  const cuts: { readonly from: number; readonly to: number }[] = [];
  for (const [at, { start, word }] of tokens.entries()) {
    if (!lists.has(word)) continue;
    used.add(word);
    const [schema, dot] = tokens.slice(Math.max(0, at - 2), at);
    // `main.sqlite_schema` is always that of SQLite.
    if (schema?.word === 'main' && dot?.word === '.') cuts.push({ from: schema.start, to: start });
  }
  // Before it, there can be `EXPLAIN`.
  const first = tokens.findIndex(({ word }) => /^(?:select|values|with)$/.test(word));
  if (used.size === 0 || first === -1) return sql;
  const own = Array.from(
    used,
    (name) =>
      `${name} AS (SELECT * FROM main.${name} WHERE substr(${lists.get(name)}, 1, ${reserved.length}) <> '${reserved}')`,
  ).join(', ');
  const hasWith = tokens[first]?.word === 'with';
  const last = hasWith && tokens[first + 1]?.word === 'recursive' ? first + 1 : first;
  const at = (hasWith ? tokens[last]?.end : tokens[first]?.start) ?? 0;
  let [text, copied] = [`${sql.slice(0, at)}${hasWith ? ` ${own},` : `WITH ${own} `}`, at];
  for (const { from, to } of cuts) {
    text += sql.slice(copied, from);
    copied = to;
  }
  return text + sql.slice(copied);
}
