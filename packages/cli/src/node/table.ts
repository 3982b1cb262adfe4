/** Tables and statement results for a terminal: control characters in names and values are escaped. */
import { printable } from '@cluster/core/support';
import type { ShellResult, ShellValue } from '@cluster/sql/support';

/** One line; control characters are written as JSON escapes, so the values are unchanged. */
export const renderJson = (result: object): string => `${printable(JSON.stringify(result, plain))}\n`;

/** JSON has no 64-bit integers, infinity or bytes. */
const plain = (_key: string, value: unknown): unknown => {
  if (typeof value === 'bigint' || value === Infinity || value === -Infinity) return String(value);
  return value instanceof Uint8Array ? { base64: Buffer.from(value).toString('base64') } : value;
};

/** The result of a statement. */
export function renderResult({ columns, rows, rowsAffected }: ShellResult, mode: 'table' | 'json'): string {
  if (mode === 'json') return renderJson({ columns, rows, rowsAffected });
  return columns.length === 0 ? `${rowsAffected} rows changed\n` : renderTable(columns, rows);
}

/** The rows of a query. */
export const renderTable = (columns: readonly string[], rows: readonly (readonly ShellValue[])[]): string =>
  table(
    columns,
    rows.map((row) => row.map(cell)),
  );

/** Columns as wide as their longest value, with a rule under their names. */
export function table(columns: readonly string[], rows: readonly (readonly string[])[]): string {
  const { lines, rule } = align([columns, ...rows]);
  return `${lines.toSpliced(1, 0, rule).join('\n')}\n`;
}

/** The rows as lines, in as many columns as the first one has. */
export function align(rows: readonly (readonly string[])[]): {
  readonly lines: string[];
  readonly rule: string;
} {
  const shown = rows.map((row) => row.map((value) => printable(value)));
  const widths = (shown[0] ?? []).map((_, i) =>
    shown.reduce((width, row) => Math.max(width, row[i]?.length ?? 0), 0),
  );
  const lines = shown.map((row) =>
    row
      .map((value, i) => value.padEnd(widths[i] ?? 0))
      .join('  ')
      .trimEnd(),
  );
  return { lines, rule: widths.map((width) => '-'.repeat(width)).join('  ') };
}

/** A value as text. */
export function cell(value: ShellValue): string {
  if (value === null) return 'NULL';
  if (value instanceof Uint8Array) return `x'${Buffer.from(value).toString('hex')}'`;
  return String(value);
}
