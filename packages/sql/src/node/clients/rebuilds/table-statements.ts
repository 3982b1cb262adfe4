/** Finds the statements of a table rebuild in SQL strings. Table names are unquoted and folded. */
import { sqlTokens } from '@cluster/transactions/thread';
import { splitStatements } from '../../../split.ts';

export interface TableStatement {
  readonly kind: 'create' | 'copy' | 'drop' | 'rename' | 'other';
  readonly table: string;
  /** The name of a new table, or the new name of a renamed one. */
  readonly creates?: string;
  /** The tables that it copies rows from. */
  readonly sources: readonly string[];
  /** The tables to which it declares foreign keys. */
  readonly parents: readonly string[];
}

/** SQLite compares names without the case of ASCII letters. */
const folded = (name: string): string => name.replace(/[A-Z]/g, (letter) => letter.toLowerCase());

export const tableStatements = (sql: string): TableStatement[] => splitStatements(sql).map(classify);

function classify(sql: string): TableStatement {
  const words = Array.from(sqlTokens(sql), ({ start, end }) => folded(sql.slice(start, end)));
  const nameAt = (at: number): string => unquoted(words[at] ?? '');
  const afterSchema = (at: number): number => (words[at + 1] === '.' && nameAt(at) === 'main' ? at + 2 : at);
  const namesAfter = (keyword: string): string[] =>
    words.flatMap((word, at) => (word === keyword ? nameAt(afterSchema(at + 1)) : []));
  const [verb, object, third] = words;
  const sources = verb === 'insert' || verb === 'create' ? namesAfter('from') : [];
  const other = { kind: 'other', table: '', sources, parents: namesAfter('references') } as const;
  if (verb === 'insert' && sources.length > 0)
    return { ...other, kind: 'copy', table: namesAfter('into')[0] ?? '' };
  if (object !== 'table') return other;
  const at = afterSchema(third === 'if' ? words.indexOf('exists') + 1 : 2);
  if (verb === 'drop') return { ...other, kind: verb, table: nameAt(at) };
  if (verb === 'create') return { ...other, kind: verb, table: nameAt(at), creates: nameAt(at) };
  if (verb !== 'alter' || words[at + 1] !== 'rename' || words[at + 2] !== 'to') return other;
  return { ...other, kind: 'rename', table: nameAt(at), creates: nameAt(at + 3) };
}

function unquoted(word: string): string {
  const quote = word.charAt(0);
  if (quote === '[') return word.slice(1, -1);
  return /["'`]/.test(quote) ? word.slice(1, -1).replaceAll(quote + quote, quote) : word;
}

/** Whether the statements themselves replace the table that the one at this index drops. */
export function replacesTable(statements: readonly TableStatement[], drop: number): boolean {
  const table = statements[drop]?.table ?? '';
  const isCopied = statements.slice(0, drop).some(({ sources }) => sources.includes(table));
  return statements.slice(drop).some((one) => one.creates === table && (isCopied || one.kind === 'rename'));
}
