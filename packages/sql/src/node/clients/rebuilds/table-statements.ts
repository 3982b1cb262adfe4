/** Finds the statements of a table rebuild in SQL strings. Table names are unquoted and folded. */
import { sqlTokens } from '@cluster/transactions/thread';
import { splitStatements } from '../../../split.ts';

export type TableStatement =
  | { readonly kind: 'drop' | 'create' | 'copy'; readonly table: string }
  | { readonly kind: 'rename'; readonly table: string; readonly to: string };

/** SQLite compares names without the case of ASCII letters. */
export const folded = (name: string): string => name.replace(/[A-Z]/g, (letter) => letter.toLowerCase());

export const tableStatements = (sql: string): TableStatement[] => splitStatements(sql).flatMap(classify);

function classify(sql: string): TableStatement[] {
  const words = Array.from(sqlTokens(sql), ({ start, end }) => folded(sql.slice(start, end)));
  const nameAt = (at: number): string => unquoted(words[at] ?? '');
  const afterSchema = (at: number): number => (words[at + 1] === '.' && nameAt(at) === 'main' ? at + 2 : at);
  const [verb, object, third] = words;
  const at = afterSchema(third === 'if' ? words.indexOf('exists') + 1 : 2);
  const found: TableStatement[] = [];
  if (verb === 'insert' || verb === 'create')
    for (const [from, word] of words.entries())
      if (word === 'from') found.push({ kind: 'copy', table: nameAt(afterSchema(from + 1)) });
  if (object !== 'table') return found;
  if (verb === 'drop' || verb === 'create') found.push({ kind: verb, table: nameAt(at) });
  if (verb === 'alter' && words[at + 1] === 'rename' && words[at + 2] === 'to')
    found.push({ kind: 'rename', table: nameAt(at), to: nameAt(at + 3) });
  return found;
}

function unquoted(word: string): string {
  const quote = word.charAt(0);
  if (quote === '[') return word.slice(1, -1);
  return /["'`]/.test(quote) ? word.slice(1, -1).replaceAll(quote + quote, quote) : word;
}

/** Whether the statements themselves replace the table that the one at this index drops. */
export function replacesTable(statements: readonly TableStatement[], drop: number): boolean {
  const table = statements[drop]?.table;
  const isCopied = statements.slice(0, drop).some((one) => one.kind === 'copy' && one.table === table);
  return statements
    .slice(drop + 1)
    .some((one) =>
      one.kind === 'rename' ? one.to === table : isCopied && one.kind === 'create' && one.table === table,
    );
}
