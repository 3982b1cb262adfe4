/** The tables in which the cluster tracks unfinished imports. An import's ID is the digest of its first part. */
import { ClusterError } from '@cluster/core';
import type { SqlValue } from '@cluster/transactions';
import type { RowCounts } from './footprint.ts';
import type { Querying } from './migrate.ts';

/** Earlier releases insert into it by position, so it cannot get another column. */
const parts = 'sql_imports';
const counts = 'sql_imports_tables';
export const progressTables: readonly string[] = [parts, counts];

const create = `CREATE TABLE IF NOT EXISTS ${parts} (script TEXT, part INTEGER, digest TEXT, PRIMARY KEY (script, part));
CREATE TABLE IF NOT EXISTS ${counts} (script TEXT, name TEXT, rows_before INTEGER, rows_min INTEGER, statements INTEGER, PRIMARY KEY (script, name))`;
/** An earlier release, or a user, removes only the parts. */
const deleteOrphans = `DELETE FROM ${counts} WHERE script NOT IN (SELECT script FROM ${parts})`;

export interface UnfinishedImport {
  readonly id: string;
  /** Of its loaded parts. */
  readonly digests: readonly string[];
  /** Empty if an earlier release began the import. */
  readonly tables: ReadonlyMap<string, Readonly<RowCounts>>;
  /** How many are loaded; 0 if that is unknown. */
  readonly statements: number;
}

export const quotedText = (text: string): string => `'${text.replaceAll("'", "''")}'`;

/** Null if the database rejects the statement, as it does for a missing table or column. */
export async function rowsOrNull(
  cluster: Querying,
  sql: string,
  ...params: readonly string[]
): Promise<readonly (readonly SqlValue[])[] | null> {
  try {
    return (await cluster.query(sql, { params, consistency: 'linearizable' })).rows;
  } catch (error) {
    if (ClusterError.is(error) && error.code === 'SQL_REJECTED') return null;
    throw error;
  }
}

/** The SQL that records a part as loaded. It fails if the part is recorded already. */
export const partRecord = (id: string, number: number, digest: string): string =>
  `${create}; ${number === 0 ? `${deleteOrphans}; ` : ''}INSERT INTO ${parts} VALUES ('${id}', ${number}, '${digest}');`;

/** The SQL that records the row counts after so many statements. */
export const countsRecord = (id: string, tables: UnfinishedImport['tables'], statements: number): string =>
  Array.from(
    tables,
    ([name, { before, rows }]) =>
      `REPLACE INTO ${counts} VALUES ('${id}', ${quotedText(name)}, ${before}, ${rows}, ${statements});`,
  ).join('');

export class ProgressStore {
  readonly #cluster: Querying;

  constructor(cluster: Querying) {
    this.#cluster = cluster;
  }

  async unfinished(): Promise<UnfinishedImport[]> {
    const cluster = this.#cluster;
    const ids = (await rowsOrNull(cluster, `SELECT DISTINCT script FROM ${parts}`)) ?? [];
    // The admin socket has no linearizable reads, but a node reads its own writes, and with them all earlier ones.
    if (ids.length > 0) await rowsOrNull(cluster, `DELETE FROM ${parts} WHERE 0`);
    const found: UnfinishedImport[] = [];
    for (const id of ids.map(String)) {
      const select = `SELECT name, rows_before, rows_min, statements FROM ${counts} WHERE script = ?`;
      const recorded = ((await rowsOrNull(cluster, select, id)) ?? []) as readonly CountsRow[];
      found.push({
        id,
        digests: await this.digests(id),
        tables: new Map(recorded.map(([name, before, rows]) => [name, { before, rows }])),
        statements: recorded.reduce((most, row) => Math.max(most, row[3]), 0),
      });
    }
    return found;
  }

  async digests(id: string): Promise<readonly string[]> {
    const select = `SELECT digest FROM ${parts} WHERE script = ? ORDER BY part`;
    return ((await rowsOrNull(this.#cluster, select, id)) ?? []).map(String);
  }

  /** Removes the record of an import, and with the last one the tables. */
  async forget(id: string): Promise<void> {
    const cluster = this.#cluster;
    await cluster.query(`${create}; DELETE FROM ${parts} WHERE script = ${quotedText(id)}; ${deleteOrphans}`);
    // The insert violates the primary key while another import has a record. Empty tables that remain after a failure do no harm.
    await cluster
      .query(`INSERT INTO ${parts} SELECT * FROM ${parts} LIMIT 1; DROP TABLE ${parts}; DROP TABLE ${counts}`)
      .catch(() => undefined);
  }
}

type CountsRow = readonly [name: string, before: number | null, rows: number | null, statements: number];
