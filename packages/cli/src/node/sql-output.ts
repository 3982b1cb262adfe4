/** How `cluster sql` prints a result. */
import { ClusterError } from '@cluster/core';
import { printableText } from '@cluster/core/support';
import { CsvWriter, type ShellColumn, type ShellConnection, type ShellResult } from '@cluster/sql/support';
import type { Context } from './context.ts';
import { line } from './safe-output.ts';
import { renderResult } from './table.ts';

/** The output settings, which dot commands can change. */
export interface OutputFormat {
  mode: 'table' | 'json' | 'csv';
  /** Whether CSV has a header line. */
  headers: boolean;
  readonly escapesFormulas: boolean;
}

export class ResultPrinter {
  readonly #connection: ShellConnection;
  readonly #format: OutputFormat;
  readonly #context: Context;

  constructor(connection: ShellConnection, format: OutputFormat, context: Context) {
    this.#connection = connection;
    this.#format = format;
    this.#context = context;
  }

  async print(sql: string, result: ShellResult): Promise<void> {
    const [{ columns, rows }, { mode }] = [result, this.#format];
    if (mode !== 'csv') return this.#context.out(renderResult(result, mode));
    if (columns.length === 0) return;
    // The types serve only the warnings.
    const described = rows.length === 0 ? null : await this.#connection.describe(sql).catch(() => null);
    await this.#csv(
      columns.map((name, at) => ({ name, type: described?.[at]?.type ?? null })),
      [rows],
    );
  }

  /**
   * Streams a query as CSV if its result was too large. Smaller ones stay ordinary queries, which survive a failover.
   * @throws the error, if streaming cannot help
   */
  async streamInstead(sql: string, error: unknown): Promise<void> {
    if (!ClusterError.is(error) || error.code !== 'SQL_RESULT_TOO_LARGE') throw error;
    const mayStream = this.#format.mode === 'csv' && !this.#connection.isTransaction;
    const columns = mayStream ? await this.#connection.describe(sql) : null;
    if (columns !== null) return this.#csv(columns, this.#connection.pages(sql, columns));
    const { code, fault, message } = error;
    const advice =
      'Select fewer rows or columns. `--csv` has no limit for a single query outside a transaction, on the main database of an upgraded node.';
    throw new ClusterError({ code, fault, message, advice, cause: error });
  }

  async #csv(columns: readonly ShellColumn[], pages: AsyncIterable<Rows> | Iterable<Rows>): Promise<void> {
    // `out` lets colour codes through.
    const { out, err, flush, exactOut = (text: string): void => out(printableText(text)) } = this.#context;
    const { headers, escapesFormulas } = this.#format;
    const writer = new CsvWriter(
      columns.map(({ name }) => name),
      {
        types: columns.map(({ type }) => type),
        escapesFormulas,
        warn: (text) => err(line`Warning: ${text}`),
      },
    );
    let count = 0;
    try {
      for await (const rows of pages) {
        exactOut((headers && count === 0 ? writer.header() : '') + writer.lines(rows));
        count += rows.length;
        await flush?.();
      }
    } catch (error) {
      if (ClusterError.is(error)) err(`The CSV output is incomplete: it ends after ${count} rows.\n`);
      throw error;
    }
  }
}

type Rows = ShellResult['rows'];
