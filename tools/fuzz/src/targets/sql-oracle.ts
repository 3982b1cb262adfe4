/**
 * Compares a node with an independent oracle: the `sqlite3` program on the PATH. The other differential targets use our own SQLite as their
 * reference, so they cannot see its bugs. The oracle gets no indexes, so that it uses other plans even if it has the same version.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '@cluster/core';
import type { SqlValue } from '@cluster/manager';
import { ClusterNetworkManager } from '@cluster/manager/node';
import { dropTables, type OptimizerCase, OptimizerCases } from '../differential/optimizer-cases.ts';
import { demand, type FuzzSubject, type FuzzTarget, type Verdict } from '../target.ts';
import { type SqlVersion, today } from './sql-version.ts';

const isRead = (sql: string): boolean => sql.startsWith('SELECT');

/** For each statement, its rows as SQL literals, or the number of rows that it has changed. */
function resultsOfSqlite3({ tables, statements }: OptimizerCase): readonly string[] {
  const input = [
    '.mode quote',
    '.headers off',
    'PRAGMA automatic_index = OFF;',
    ...tables.map((sql) => `${sql};`),
    ...statements.map((sql) => `${sql};${isRead(sql) ? '' : ' SELECT changes();'}\n.print end`),
  ].join('\n');
  const output = execFileSync('sqlite3', ['-batch', '-bail', ':memory:'], { input, encoding: 'utf8' });
  return output.split('end\n').map((rows) => rows.trim().replaceAll('\n', ' | '));
}

const literal = (value: SqlValue): string =>
  typeof value === 'string' ? `'${value}'` : String(value ?? 'NULL');

async function startNode({ sqlite }: SqlVersion): Promise<FuzzSubject> {
  const dir = mkdtempSync(join(tmpdir(), 'fuzz-sql-oracle-'));
  const database = sqlite({ dir, worker: null });
  // 0.2 has another name for this member.
  const { stateMachine } = database;
  if ('images' in stateMachine)
    Object.assign(stateMachine, { snapshots: stateMachine.images, images: undefined });
  const manager = await ClusterNetworkManager.create({
    database,
    logger: silentLogger,
    queryTimeoutMs: 60_000,
  });
  await manager.start();
  const reached = { statements: 0, readsWithRows: 0, writesWithChanges: 0 };
  return {
    reached: () => reached,
    feed: async (prng): Promise<Verdict> => {
      const generated = new OptimizerCases(prng).next();
      const expected = resultsOfSqlite3(generated);
      const history = [...generated.tables, ...generated.tuning];
      await manager.query(history.join(';'));
      for (const [at, sql] of generated.statements.entries()) {
        const { rows, rowsAffected } = await manager.query(sql);
        const found = isRead(sql)
          ? rows.map((row) => row.map(literal).join()).join(' | ')
          : String(rowsAffected);
        demand(
          found === expected[at],
          `${sql} returns [${found}], and in sqlite3 [${expected[at]}], after:\n${history.join(';\n')};`,
        );
        if (!isRead(sql)) history.push(sql);
        reached.statements++;
        if (rows.length > 0) reached.readsWithRows++;
        if (rowsAffected > 0) reached.writesWithChanges++;
      }
      await manager.query(dropTables);
      return 'taken';
    },
    close: async () => {
      await manager.stop();
      rmSync(dir, { recursive: true });
    },
  };
}

export const sqlOracleTargetWith = (version: SqlVersion): FuzzTarget => ({
  name: 'sql-differential-sqlite3',
  program: 'sqlite3',
  mustReach: ['readsWithRows', 'writesWithChanges'],
  make: () => startNode(version),
});

export const sqlOracleTarget: FuzzTarget = sqlOracleTargetWith(today);
