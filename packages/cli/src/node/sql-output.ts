/** How `cluster sql` prints a result. */
import type { SqlValue } from '@cluster/manager';
import type { ShellResult } from '@cluster/sql';
import type { Context } from './context.ts';
import { cell, renderJson, renderTable } from './table.ts';

/** The output settings, which dot commands can change. */
export interface OutputFormat {
  mode: 'table' | 'json' | 'csv';
  /** Whether CSV has a header line. */
  headers: boolean;
}

export function printResult(result: ShellResult, { mode, headers }: OutputFormat, context: Context): void {
  const { columns, rows, rowsAffected } = result;
  const { out, exactOut = out } = context;
  if (mode === 'json') out(renderJson({ columns, rows, rowsAffected }));
  else if (mode === 'table')
    out(columns.length === 0 ? `${rowsAffected} rows changed\n` : renderTable(columns, rows));
  else if (columns.length > 0)
    exactOut((headers ? [columns, ...rows] : rows).map((row) => `${row.map(csvField).join()}\n`).join(''));
}

/** As in PostgreSQL, NULL is an empty field, and the empty string has quotes. */
function csvField(value: SqlValue): string {
  if (value === null) return '';
  const text = cell(value);
  return /^$|^\s|\s$|[",;|\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
