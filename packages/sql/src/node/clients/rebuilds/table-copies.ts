/** Tells the `DROP TABLE` of a rebuild from a plain one: in a rebuild, a newer table holds a copy of the rows. */
import type { SqlValue } from '@cluster/transactions';
import { quotedName } from '../../sqlite/row-ids.ts';
import { folded } from './table-statements.ts';

/** A query that sees what the connection's next write would. */
export type Query = (sql: string, ...params: string[]) => Promise<readonly (readonly SqlValue[])[]>;

export interface TableCopy {
  readonly name: string;
  /**
   * - `generated`: only a migration tool uses this name.
   * - `named`: its name is that of the table with an affix such as `new`.
   * - `similar`: it has rows of the table, and a primary key.
   * - `backup`: it has rows of the table, but does not seem meant to replace it.
   */
  readonly kind: 'generated' | 'named' | 'similar' | 'backup';
}

interface Column {
  readonly name: string;
  readonly isKey: boolean;
}

/** One column of a foreign key. */
interface Reference {
  readonly child: string;
  readonly column: string;
  readonly parent: string;
  readonly onDelete: string;
}

const affix = /^(?:new|next|te?mp|temporary|copy|rebuil[dt]|migrat(?:ed|ion)|v?\d+)$/;
const backupName = /(?:^|_)(?:old|bak|backup|archived?|history)(?:$|[_\d])/;
/** Only the newest tables are compared by content, on a sample of their rows. */
const comparedTablesMax = 8;
const sampleRows = 32;

/** The names that Drizzle (and so Payload) and MikroORM use. */
const isGenerated = (name: string, table: string): boolean =>
  name === `__new_${table}` || name === `${table}__temp_alter`;

const isNamedAfter = (name: string, table: string): boolean =>
  [
    name.startsWith(table) && name.slice(table.length),
    name.endsWith(table) && name.slice(0, -table.length),
  ].some((rest) => rest !== false && affix.test(rest.replace(/[\W_]/g, '')));

/** The tables of a database, and the foreign keys between them. */
export class TableGraph {
  readonly #query: Query;
  /** Newest first. */
  readonly #tables: readonly string[];
  readonly #references: readonly Reference[];

  static async read(query: Query): Promise<TableGraph> {
    const rows = await query(
      `SELECT lower(s.name), k."from", lower(k."table"), k.on_delete FROM sqlite_schema AS s
       LEFT JOIN pragma_foreign_key_list(s.name) AS k
       WHERE s.type = 'table' AND s.sql NOT LIKE 'CREATE VIRTUAL%' AND s.name NOT GLOB 'sqlite_*' ORDER BY s.rowid DESC`,
    );
    const references = rows
      .filter(([, column]) => column !== null)
      .map((row): Reference => {
        const [child = '', column = '', parent = '', onDelete = ''] = row.map(String);
        return { child, column, parent, onDelete };
      });
    return new TableGraph(query, [...new Set(rows.map(([name]) => String(name)))], references);
  }

  private constructor(query: Query, tables: readonly string[], references: readonly Reference[]) {
    this.#query = query;
    this.#tables = tables;
    this.#references = references;
  }

  /** The foreign keys of other tables that refer to this one. */
  referencesTo(table: string): readonly Reference[] {
    return this.#references.filter(({ child, parent }) => parent === table && child !== table);
  }

  /**
   * A table whose rows an `ON DELETE` action would change if this one were dropped.
   * @param orBlocks includes rows that would fail the drop.
   */
  async affectedByDrop(table: string, orBlocks = false): Promise<string | null> {
    for (const { child, column, onDelete } of this.referencesTo(table)) {
      if (!orBlocks && (onDelete === 'NO ACTION' || onDelete === 'RESTRICT')) continue;
      const sql = `SELECT 1 FROM ${quotedName(child)} WHERE ${quotedName(column)} IS NOT NULL LIMIT 1`;
      if ((await this.#query(sql)).length > 0) return child;
    }
    return null;
  }

  /** @param comparesRows false: only a copy that is named after the table is found. */
  async copyOf(table: string, comparesRows: boolean): Promise<TableCopy | null> {
    const newer = this.#tables.slice(0, Math.max(0, this.#tables.indexOf(table)));
    const generated = newer.find((name) => isGenerated(name, table));
    if (generated !== undefined) return { name: generated, kind: 'generated' };
    const named = newer.filter((name) => isNamedAfter(name, table));
    const others = comparesRows
      ? newer.filter((name) => this.#isUnused(name)).slice(0, comparedTablesMax)
      : [];
    let columns: readonly Column[] | undefined;
    for (const name of new Set([...named, ...others])) {
      columns ??= await this.#columnsOf(table);
      const own = await this.#columnsOf(name);
      const shared = columns.filter((column) => own.some((one) => one.name === column.name)).length;
      // A copy refers to the original only if the table refers to itself, or the rebuild adds such a column.
      const isChild = this.#refers(name, table) && !this.#refers(table, table);
      if (isChild && (shared < columns.length || !named.includes(name))) continue;
      if (named.includes(name) && shared > 0) return { name, kind: 'named' };
      if (!comparesRows || !(await this.#sharesRows(table, columns, name, own))) continue;
      const isBackup =
        backupName.test(name.replace(table, '')) || table.includes(name) || !own.some(({ isKey }) => isKey);
      return { name, kind: isBackup ? 'backup' : 'similar' };
    }
    return null;
  }

  #refers(from: string, to: string): boolean {
    return this.#references.some(({ child, parent }) => child === from && parent === to);
  }

  /** No foreign key refers to it, and it is not named as the replacement of a table. */
  #isUnused(name: string): boolean {
    return (
      this.referencesTo(name).length === 0 &&
      !this.#tables.some((table) => isGenerated(name, table) || isNamedAfter(name, table))
    );
  }

  async #columnsOf(table: string): Promise<readonly Column[]> {
    const rows = await this.#query('SELECT name, pk FROM pragma_table_info(?)', table);
    return rows.map(([name, key]) => ({ name: folded(String(name)), isKey: Number(key) > 0 }));
  }

  /** Whether most sampled rows of the copy have a row of the table with the same key, and at least half of the other values. */
  async #sharesRows(
    table: string,
    columns: readonly Column[],
    copy: string,
    own: readonly Column[],
  ): Promise<boolean> {
    const keys: string[] = [];
    const values: string[] = [];
    for (const [at, { name, isKey }] of columns.entries()) {
      // A renamed column usually keeps its position.
      const match = own.find((one) => one.name === name) ?? (isKey ? undefined : own[at]);
      if (match !== undefined)
        (isKey ? keys : values).push(`(t.${quotedName(name)} IS c.${quotedName(match.name)})`);
      else if (isKey) return false;
    }
    // SQLite limits the depth of an expression.
    const compared = values.slice(0, 100);
    const conditions = [...keys, `2 * (${['0', ...compared].join(' + ')}) >= ${compared.length}`];
    const [row] = await this.#query(
      `SELECT avg(EXISTS (SELECT 1 FROM ${quotedName(table)} AS t WHERE ${conditions.join(' AND ')}))
       FROM (SELECT * FROM ${quotedName(copy)} LIMIT ${sampleRows}) AS c`,
    );
    return Number(row?.[0]) > 0.5;
  }
}
