/** The table in which `migrate()` records the applied migrations. */
export const table = 'schema_migrations';
export const createTable = `CREATE TABLE IF NOT EXISTS ${table} (version INTEGER PRIMARY KEY, sql TEXT NOT NULL, made_at TEXT DEFAULT CURRENT_TIMESTAMP)`;
/** It comes first, so a migration that another node has applied fails before it does any work. */
export const recordVersion = `INSERT INTO ${table} (version, sql) VALUES (?1, ?2);`;

/** Whether `migrate()` has sent this SQL, without its settings. */
export const isMigration = (sql: string): boolean => sql.trimStart().startsWith(recordVersion);
