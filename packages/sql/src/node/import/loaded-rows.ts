/** Compares a table with what an import has put into it. */
import { quotedName } from '../sqlite/row-ids.ts';
import type { RowCounts, SampleRow, TableFootprint } from './footprint.ts';
import type { Querying } from './migrate.ts';
import { rowsOrNull } from './progress-store.ts';

/** Definitions with which a trigger may store an inserted row elsewhere. */
const divertsRows = /^create\s+view|\braise\s*\(\s*ignore/i;
const mergesRows = /\bon\s+conflict\s+(?:ignore|replace)/i;
const columnsMax = 50;
const keyColumnsMax = 4;

export class LoadedRows {
  readonly #cluster: Querying;
  readonly #name: string;

  constructor(cluster: Querying, table: string) {
    this.#cluster = cluster;
    this.#name = table;
  }

  /** Null: there is no such table. */
  async count(): Promise<number | null> {
    const rows = await rowsOrNull(this.#cluster, `SELECT count(*) FROM ${quotedName(this.#name)}`);
    return rows === null ? null : Number(rows[0]?.[0]);
  }

  /** Whether nothing of the import is left: the table is empty, or has its earlier size and none of these rows. */
  async isCleared({ before }: Readonly<RowCounts>, samples: readonly SampleRow[] = []): Promise<boolean> {
    if ((await this.#definitions()).some((sql) => divertsRows.test(sql))) return false;
    const count = (await this.count()) ?? 0;
    return count === 0 || (count === before && (await this.#matches(samples)) === 0);
  }

  /** What is missing, as a clause; null if nothing is. */
  async loss({ rows, samples, hasStaleSamples }: TableFootprint): Promise<string | null> {
    if (rows === null) return null;
    const name = this.#name;
    const definitions = await this.#definitions();
    if (definitions.length === 0) return `the table ${name} no longer exists`;
    const mayDiscard = definitions.some((sql) => divertsRows.test(sql) || mergesRows.test(sql));
    const count = (await this.count()) ?? 0;
    if (count < (mayDiscard ? Math.min(1, rows) : rows))
      return `the table ${name} has ${count} rows instead of at least ${rows}`;
    const mayRewrite = definitions.some((sql) =>
      /^create\s+trigger.*\binsert\s+on\b.*\bupdate\b/is.test(sql),
    );
    if (mayDiscard || mayRewrite || hasStaleSamples) return null;
    return (await this.#matches(samples)) < samples.length
      ? `imported rows of the table ${name} were changed or deleted`
      : null;
  }

  /** Whether the table already has many of these rows, or at least their most distinctive values, as after an import with other options. */
  async overlap(samples: readonly SampleRow[]): Promise<'rows' | 'keys' | null> {
    const hasMany = async (rows: readonly SampleRow[]): Promise<boolean> =>
      4 * (await this.#matches(rows)) > rows.length;
    if (await hasMany(samples)) return 'rows';
    const variety = (samples[0]?.values ?? []).map(
      (_, at) => new Set(samples.flatMap(({ values }) => values[at] ?? [])).size,
    );
    const most = variety.reduce((max, size) => Math.max(max, size), 1);
    for (const key of variety.flatMap((size, at) => (size === most ? at : [])).slice(0, keyColumnsMax)) {
      const keys = samples
        .filter(({ values }) => values[key] !== null)
        .map(({ columns, values }) => ({
          columns,
          values: values.map((one, at) => (at === key ? one : null)),
        }));
      if (await hasMany(keys)) return 'keys';
    }
    return null;
  }

  /** Of the table, its indexes and its triggers. */
  async #definitions(): Promise<readonly string[]> {
    const select = 'SELECT sql FROM sqlite_schema WHERE tbl_name = ? COLLATE NOCASE AND sql IS NOT NULL';
    return ((await rowsOrNull(this.#cluster, select, this.#name)) ?? []).map(String);
  }

  /** How many of the rows the table has. SQLite converts a literal for a comparison as it does for an insert. */
  async #matches(samples: readonly SampleRow[]): Promise<number> {
    if (samples.length === 0) return 0;
    const described = await rowsOrNull(this.#cluster, 'SELECT name FROM pragma_table_info(?)', this.#name);
    const all = (described ?? []).map(String);
    let found = 0;
    for (const { columns, values } of samples) {
      const terms = values.flatMap((value, at) => {
        const column = (columns ?? all)[at] ?? '';
        // VACUUM renumbers rowids.
        return value === null || column === 'rowid' ? [] : `${quotedName(column)} = ${value}`;
      });
      const condition = terms.slice(0, columnsMax).join(' AND ') || '1';
      const select = `SELECT 1 FROM ${quotedName(this.#name)} WHERE ${condition} LIMIT 1`;
      found += (await rowsOrNull(this.#cluster, select))?.length ?? 0;
    }
    return found;
  }
}
