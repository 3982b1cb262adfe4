/**
 * Plans statements that follow a schema change, as in a migration. The changes are made in a scratch database with the same schema and no
 * rows.
 */
import type { SqlFailure } from '../../../results.ts';
import { initialCounters, type Script, settingsOf, type Step } from '../../../script.ts';
import { usualSettings } from '../../../settings.ts';
import { isSchemaChange, parseStatements, type Statement } from '../../../statements.ts';
import { reservedName } from '../../sqlite/authorizer.ts';
import { Connection } from '../../sqlite/connection.ts';
import { isSqliteError } from '../../sqlite/driver.ts';
import { quotedName } from '../../sqlite/row-ids.ts';
import { isBlocked } from '../../apply/worker/blocked-rename.ts';
import { Executor, replayOptions } from '../../apply/worker/executor.ts';
import { onShadow, queryOfNewTable } from '../../apply/worker/schema-guard.ts';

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

/** The error of a script that leaves a foreign key to a shadow table or an internal table, or cannot be checked. Otherwise null. */
export function forbiddenKey(source: Connection, script: Script): SqlFailure | null {
  const executor = new Executor(new Connection(':memory:', 'write', source.ports));
  const { connection } = executor;
  const options = { ...replayOptions, isProvisional: true };
  try {
    copySchema(source, connection);
    connection.settings = settingsOf(script) ?? usualSettings;
    connection.counters = initialCounters;
    connection.begin();
    for (const step of script.steps) {
      if (step.kind !== 'sql') executor.step(step, options);
      for (const statement of step.kind === 'sql' ? parseStatements(step.sql).filter(isSchemaChange) : []) {
        const result = executor.step(withoutQuery(connection, statement), options, { atMs: 0, seed: 0 });
        if (!result.ok && [onShadow, reservedName].includes(result.error)) return result;
        // It may fail on the real rows, and the later steps would then meet another schema than here.
        if (result.ok && step.kind === 'sql' && step.mayFail === true && step !== script.steps.at(-1))
          return uncheckable('the transaction continues after a schema change that may fail');
      }
    }
    return null;
  } catch (error) {
    if (!isSqliteError(error)) throw error;
    return uncheckable((error as Error).message);
  } finally {
    executor.close();
  }
}

const uncheckable = (reason: string): SqlFailure => ({
  ok: false,
  error: `cannot check the foreign keys behind a temporary table: ${reason}`,
});

/** The query of `CREATE TABLE … AS` may never end, or fail without rows. Its table must still exist, because it may hide another. */
function withoutQuery(connection: Connection, statement: Statement): Step {
  const query = statement.verb === 'create' ? queryOfNewTable(statement.sql) : null;
  if (query === null) return withNulls(statement);
  const head = statement.sql.slice(0, -query.length - 'AS'.length);
  return { kind: 'sql', sql: `${head} (${columnsOf(connection, query).map(quotedName).join()})`, params: [] };
}

/** The distinct column names of a query. A placeholder if it does not compile, which the real statement reports. */
function columnsOf(connection: Connection, query: string): readonly string[] {
  try {
    return connection.database.prepare(`SELECT * FROM (${query}\n)`).columns;
  } catch {
    return ['unknown'];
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
