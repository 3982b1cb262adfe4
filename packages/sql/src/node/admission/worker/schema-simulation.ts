/**
 * Plans statements that follow a schema change, as in a migration. The changes are made in a scratch database with the same schema and no
 * rows.
 */
import { initialCounters } from '../../../script.ts';
import { usualSettings } from '../../../settings.ts';
import { isSchemaChange, type Statement } from '../../../statements.ts';
import { Connection } from '../../sqlite/connection.ts';
import { Executor, replayOptions } from '../../apply/worker/executor.ts';

/** Whether the work of each statement is proportional to the data, under the schema that the earlier ones leave. */
export function areProportionalInOrder(source: Connection, statements: readonly Statement[]): boolean {
  const executor = new Executor(new Connection(':memory:', 'write', source.ports));
  const { connection } = executor;
  try {
    copySchema(source, connection);
    connection.counters = initialCounters;
    connection.begin();
    return statements.every((statement) => {
      if (connection.isProportional([statement]) !== true) return false;
      if (!isSchemaChange(statement)) return true;
      const step = {
        kind: 'sql',
        sql: statement.sql,
        params: Array<null>(statement.paramCount).fill(null),
      } as const;
      const run = (): boolean => executor.step(step, replayOptions, { atMs: 0, seed: 0 }).ok;
      if (run()) return true;
      // Views and triggers may refer to a table that is being rebuilt.
      connection.settings = { ...usualSettings, plainRename: true };
      const hasRun = run();
      connection.settings = usualSettings;
      return hasRun;
    });
  } catch {
    return false;
  } finally {
    executor.close();
  }
}

/** @throws Error if the scratch database would lack something */
function copySchema(source: Connection, scratch: Connection): void {
  // A virtual table creates its own shadow tables.
  const objects = source.all<{ sql: string }>(
    `SELECT sql FROM sqlite_schema WHERE sql IS NOT NULL AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\'
     AND name NOT IN (SELECT name FROM temp.pragma_table_list WHERE type = 'shadow')
     ORDER BY type <> 'table', type = 'trigger', rowid`,
  );
  for (const { sql } of objects) scratch.database.prepare(sql).run();
}
