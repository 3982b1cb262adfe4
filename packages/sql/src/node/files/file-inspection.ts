/** What SQLite can tell about a database file. Each function uses a connection of its own. */
import { pathToFileURL } from 'node:url';
import { storedSchemaOf } from '../sqlite/depth/stored-schema.ts';
import { DatabaseFile, resultCodeOf } from '../sqlite/driver.ts';
import { CorruptFile, suggestsCorruption } from '../sqlite/node-failures.ts';
import { quotedName } from '../sqlite/row-ids.ts';

/** Orders the states of a replica. Only `VACUUM` and the upgrade of internal tables change a file without a new applied index. */
export interface FileVersion {
  readonly appliedIndex: number;
  readonly schemaVersion: number;
}

/** `SQLITE_CORRUPT` or `SQLITE_NOTADB`, but not the extended codes of FTS5 and of indexes, which a statement can cause. */
export const isFileError = (error: unknown): boolean => [11, 26].includes(resultCodeOf(error) ?? 0);

/** @throws CorruptFile if SQLite finds the file malformed */
function inspect<T>(location: string, readOnly: boolean, work: (file: DatabaseFile) => T): T {
  const file = new DatabaseFile(location, { readOnly, timeout: 60_000 });
  try {
    return work(file);
  } catch (error) {
    throw suggestsCorruption(error) ? new CorruptFile((error as Error).message) : error;
  } finally {
    file.close();
  }
}

function versionIn(file: DatabaseFile): FileVersion {
  const numberOf = (sql: string): number => Number(file.scalar(sql));
  const hasMeta = numberOf("SELECT count(*) FROM sqlite_schema WHERE name = '_cluster_meta'") > 0;
  return {
    appliedIndex: hasMeta ? numberOf("SELECT value FROM _cluster_meta WHERE key = 'applied'") : 0,
    schemaVersion: numberOf('SELECT * FROM temp.pragma_schema_version') >>> 0,
  };
}

/** The version of the database, with the transactions in its WAL. */
export const versionOf = (path: string): FileVersion => inspect(path, true, versionIn);

/** The version of the main file, without its WAL. */
export const checkpointedVersionOf = (path: string): FileVersion =>
  inspect(`${pathToFileURL(path).href}?immutable=1`, true, versionIn);

/** Lists the indexes whose entries SQLite computes: those with an expression, a condition or a virtual generated column. */
export const computedIndexesSql = `SELECT s.name, s.tbl_name, s.sql FROM sqlite_schema AS s WHERE s.type = 'index' AND (
  EXISTS (SELECT 1 FROM temp.pragma_index_list(s.tbl_name) AS i WHERE i.name = s.name AND i.partial)
  OR EXISTS (SELECT 1 FROM temp.pragma_index_info(s.name) AS k
    WHERE k.cid = -2 OR k.cid IN (SELECT c.cid FROM temp.pragma_table_xinfo(s.tbl_name) AS c WHERE c.hidden = 2)))`;

export const hasComputedIndexes = (path: string): boolean =>
  inspect(path, true, (file) => file.scalar(`SELECT count(*) FROM (${computedIndexesSql})`) !== 0n);

/** Creates the database if the file is empty. The change of the journal mode is the only write that bypasses the WAL. */
export const enableWal = (path: string): void =>
  inspect(path, false, (file) => file.exec('PRAGMA journal_mode = WAL'));

export const setAppliedIndex = (path: string, index: number): void =>
  inspect(path, false, (file) =>
    file.exec(`UPDATE _cluster_meta SET value = ${index} WHERE key = 'applied'`),
  );

/** The first finding of `PRAGMA quick_check`, or `ok`. It leaves out tables whose generated columns are too deep to compile. */
export function quickCheck(file: DatabaseFile): string {
  const skipped = [...storedSchemaOf(file).graph.tooDeep.keys()].filter(
    ({ hasGeneratedColumns }) => hasGeneratedColumns,
  );
  const check = (argument: string): string =>
    String(file.prepare(`PRAGMA quick_check(${argument})`).first()?.[0]);
  if (skipped.length === 0) return check('1');
  // SQLite would take a name that begins with a number for a limit, and check all tables.
  const tables = file
    .prepare("SELECT lower(name) FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB '[-+0-9]*'")
    .all();
  const others = tables
    .map(([name]) => String(name))
    .filter((table) => skipped.every(({ name }) => name !== table));
  return others.map((table) => check(quotedName(table))).find((finding) => finding !== 'ok') ?? 'ok';
}

/**
 * Checks the b-trees and the freelist. Constraints, indexes and FTS5 tables do not count: statements can break those on every replica
 * alike.
 * @throws CorruptFile
 */
export function checkStructure(path: string): void {
  const finding = inspect(path, true, (file) => {
    file.exec('PRAGMA ignore_check_constraints = ON');
    try {
      return quickCheck(file);
    } catch (error) {
      if (isFileError(error)) throw error;
      // For example, a generated column fails for one row.
      return '';
    }
  });
  const [heading, problem] = finding.split('\n');
  if (heading === '*** in database main ***') throw new CorruptFile(`its b-trees are malformed (${problem})`);
}
