/**
 * The internal tables: the applied index, the results for deduplication, the idempotency keys, the database lock and the state of the
 * divergence check.
 */
import { reserved } from './authorizer.ts';
import type { Connection } from './connection.ts';
import { DatabaseFile } from './driver.ts';
import { quotedName } from './row-ids.ts';

const tables = {
  _cluster_meta: '(key TEXT PRIMARY KEY, value INTEGER NOT NULL) WITHOUT ROWID',
  _cluster_sessions: '(client_id INTEGER PRIMARY KEY, last_index INTEGER NOT NULL, owner TEXT NOT NULL)',
  _cluster_holder: '(one INTEGER PRIMARY KEY CHECK (one = 1), holder BLOB NOT NULL)',
  _cluster_results: `(client_id INTEGER NOT NULL, sequence INTEGER NOT NULL, result BLOB NOT NULL,
    PRIMARY KEY (client_id, sequence)) WITHOUT ROWID`,
  _cluster_keys: `(key TEXT PRIMARY KEY, at_ms INTEGER NOT NULL, digest TEXT NOT NULL, result BLOB NOT NULL,
    UNIQUE (at_ms, key)) WITHOUT ROWID`,
  _cluster_none: '(id INTEGER PRIMARY KEY)',
  _cluster_copy: `(one INTEGER PRIMARY KEY CHECK (one = 1), block INTEGER NOT NULL, sum INTEGER NOT NULL,
    whole INTEGER NOT NULL, walking INTEGER NOT NULL, at_table TEXT NOT NULL, after_row INTEGER NOT NULL)`,
} as const;

const schema = Object.entries(tables)
  .map(([name, definition]) => `CREATE TABLE IF NOT EXISTS ${name} ${definition}`)
  .join(';');

/**
 * Releases without command versions insert into this table at startup and after each batch, and newer ones update it. So the trigger makes
 * the former reject data that they cannot apply commands to.
 */
export const refuseOlderReleases = `
  CREATE TRIGGER IF NOT EXISTS _cluster_rules BEFORE INSERT ON _cluster_copy
  BEGIN SELECT RAISE(ABORT, 'the data was written by a newer release of @cluster/sql: install that here'); END`;

/** Creates the tables, and removes what users have attached to them: 0.3 allowed that, and then failed on every write. */
export function openInternalTables(connection: Connection): void {
  const { database } = connection;
  database.exec(schema);
  const attached = connection.all<{ type: string; name: string }>(
    `SELECT type, name FROM sqlite_schema WHERE type IN ('index', 'trigger') AND sql IS NOT NULL
     AND lower(tbl_name) IN (SELECT value FROM json_each(?)) AND name NOT GLOB '${reserved}*'`,
    JSON.stringify(Object.keys(tables)),
  );
  for (const { type, name } of attached) database.exec(`DROP ${type} ${quotedName(name)}`);

  const referenced = connection
    .all<{ name: string }>(
      `SELECT lower(k."table") AS name FROM sqlite_schema AS s, temp.pragma_foreign_key_list(s.name) AS k
       WHERE s.type = 'table' AND s.sql LIKE '%${reserved}%'`,
    )
    .map(({ name }) => name);
  const intact = new DatabaseFile(':memory:');
  try {
    intact.exec(schema);
    for (const table of Object.keys(tables)) {
      const [found, expected] = [columnsOf(database, table), columnsOf(intact, table)];
      if (found.join() !== expected.join() || referenced.includes(table))
        rebuild(database, table, found.length < expected.length ? [] : found.slice(0, expected.length));
    }
  } finally {
    intact.close();
  }
}

const columnsOf = (database: DatabaseFile, table: string): readonly string[] =>
  database
    .prepare(`PRAGMA table_xinfo(${table})`)
    .all()
    .map(([, name]) => quotedName(String(name)));

/** @param columns that hold the data; none: it is lost. */
function rebuild(database: DatabaseFile, table: string, columns: readonly string[]): void {
  const old = `${reserved}damaged`;
  const drop = `PRAGMA foreign_keys = OFF; DROP TABLE IF EXISTS ${old}; PRAGMA foreign_keys = ON;`;
  const copy = columns.length === 0 ? '' : `INSERT INTO ${table} SELECT ${columns.join()} FROM ${old};`;
  // Foreign keys follow the renamed table, and so no longer refer to ours.
  database.exec(`${drop} PRAGMA legacy_alter_table = ON;
    BEGIN; ALTER TABLE ${table} RENAME TO ${old}; ${schema}; ${copy} COMMIT;
    PRAGMA legacy_alter_table = OFF; ${drop}`);
}

/** An integer of `_cluster_meta`; 0 if it is not set. */
export const metaValue = (connection: Connection, key: 'applied' | 'rules' | 'version'): number =>
  connection.all<{ value: number }>('SELECT value FROM _cluster_meta WHERE key = ?', key)[0]?.value ?? 0;

export const setMetaValue = (
  connection: Connection,
  key: 'applied' | 'rules' | 'version',
  value: number,
): void => connection.run('INSERT OR REPLACE INTO _cluster_meta VALUES (?, ?)', key, value);
