/** Answers the `PRAGMA` statements that programs for SQLite send: questions about the schema, and settings of a connection or a file. */
import type { StatementResult } from '@cluster/transactions';
import { sqlTokens } from '@cluster/transactions/thread';
import { descriptions } from '../authorizer.ts';
import { SqliteError } from './sqlite-error.ts';

type Answer =
  /** A query that has the answer. */
  { readonly query: string } | { readonly result: Partial<StatementResult>; readonly checksKeys?: boolean };

/** What any file of a cluster answers. */
const constants = new Map<string, StatementResult['rows']>([
  ['application_id', [[0]]],
  ['database_list', [[0, 'main', '']]],
  ['encoding', [['UTF-8']]],
  // A change of the schema is checked as a whole, before it is committed.
  ['foreign_key_check', []],
  ['journal_mode', [['wal']]],
  ['user_version', [[0]]],
]);
const columnsOf = new Map([
  ['database_list', ['seq', 'name', 'file']],
  ['foreign_key_check', ['table', 'rowid', 'parent', 'fkid']],
]);
/** Every node chooses these for itself. They change no result, so that a program may try to set them. */
const ofTheNode = new Set([
  'busy_timeout',
  'cache_size',
  'journal_size_limit',
  'mmap_size',
  'optimize',
  'synchronous',
  'temp_store',
  'wal_autocheckpoint',
  'wal_checkpoint',
]);

/** @throws SqliteError for a setting that is not offered */
export function answerPragma(sql: string, checksKeys: boolean): Answer {
  const words = Array.from(sqlTokens(sql), ({ start, end }) => sql.slice(start, end)).filter(
    (word) => word !== ';',
  );
  if (words[2] === '.') words.splice(1, 2);
  const name = words[1]?.toLowerCase() ?? '';
  // `PRAGMA table_info(t)` and `PRAGMA table_info = t`.
  const value = words[2] === '(' || words[2] === '=' ? words.slice(3).join('').replace(/\)$/, '') : null;
  if (descriptions.has(name)) {
    const text =
      value === null ? '' : `('${value.replace(/^(["'`[])(.*)["'`\]]$/, '$2').replaceAll("'", "''")}')`;
    return { query: `SELECT * FROM pragma_${name}${text}` };
  }
  const isOn = /^'?(?:on|yes|true|1)'?$/i.test(value ?? '');
  if (name === 'foreign_keys')
    return value === null
      ? { result: { columns: [name], rows: [[Number(checksKeys)]] } }
      : { result: {}, checksKeys: isOn };
  // While foreign keys are off, they are checked at the end of a transaction.
  if (name === 'defer_foreign_keys' && value !== null) return { result: {}, checksKeys: !isOn };
  const rows = constants.get(name);
  if (rows !== undefined && (value === null || name === 'journal_mode'))
    return { result: { columns: columnsOf.get(name) ?? [name], rows } };
  if (ofTheNode.has(name)) return { result: {} };
  throw new SqliteError('SQLITE_ERROR', `the setting ${name} is not offered`);
}
