/**
 * Plans statements that follow a schema change, as in a migration. The changes are made in a scratch database with the same schema and no
 * rows.
 */
import type { SqlFailure } from '../../../results.ts';
import { initialCounters, settingsOf, type Step } from '../../../script.ts';
import { usualSettings } from '../../../settings.ts';
import { isSchemaChange, parseStatements, type Statement } from '../../../statements.ts';
import { Connection } from '../../sqlite/connection.ts';
import { isBlocked } from '../../apply/worker/blocked-rename.ts';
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
      const run = (): boolean => executor.step(withNulls(statement), replayOptions, { atMs: 0, seed: 0 }).ok;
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

/** The error of a rename with foreign keys off that must not be logged: see `blocked-rename.ts`. Null if there is none. */
export function blockedRename(source: Connection, steps: readonly Step[]): SqlFailure | null {
  const executor = new Executor(new Connection(':memory:', 'write', source.ports));
  const { connection } = executor;
  const options = { ...replayOptions, isProvisional: true };
  try {
    copySchema(source, connection);
    connection.settings = settingsOf({ foreignKeys: 'off' }) ?? usualSettings;
    connection.counters = initialCounters;
    connection.begin();
    for (const step of steps) {
      if (step.kind !== 'sql') executor.step(step, options);
      for (const statement of step.kind === 'sql' ? parseStatements(step.sql).filter(isSchemaChange) : []) {
        // The query of `CREATE TABLE … AS` may never end.
        if (statement.verb === 'create' && connection.isProportional([statement]) === false) continue;
        const result = executor.step(withNulls(statement), options, { atMs: 0, seed: 0 });
        if (!result.ok && result.code === undefined && isBlocked(result)) return result;
      }
    }
    return null;
  } catch {
    // The schema cannot be copied.
    return null;
  } finally {
    executor.close();
  }
}

const withNulls = ({ sql, paramCount }: Statement): Step => ({
  kind: 'sql',
  sql,
  params: Array<null>(paramCount).fill(null),
});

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
