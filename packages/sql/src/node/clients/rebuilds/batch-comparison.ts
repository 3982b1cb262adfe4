/**
 * Finds out whether it matters that a batch drops its tables with foreign keys on. The batch runs in transactions that are rolled back,
 * first with them on and then off, and the tables that remain are compared.
 */
import { createHash } from 'node:crypto';
import type { Statement } from '@cluster/transactions';
import { introducedIn } from '../../../command-version.ts';
import { pack } from '../../../packed.ts';
import type { ForeignKeys, Step } from '../../../script.ts';
import { splitStatements } from '../../../split.ts';
import { parseStatements } from '../../../statements.ts';
import { withExactValues } from '../../../values.ts';
import type { SqlPorts } from '../../ports.ts';
import { beginsWithControl, controlStatement, savepointStatement } from '../../sqlite/control-statements.ts';
import { namesIn } from '../../sqlite/identifiers.ts';
import { quotedName } from '../../sqlite/row-ids.ts';
import { timeAndSeed } from '../../transactions/new-seed.ts';
import type { OpenTransaction } from '../open-transaction.ts';
import { defaultFlags, meaningOf } from '../pragmas.ts';
import { SqliteError } from '../sqlite-error.ts';
import { childrenOf, type Query, withDependents } from './schema-queries.ts';
import { tableStatements } from './table-statements.ts';

/** Dropping `table` deletes or changes rows of `child`. */
export interface Cascade {
  readonly table: string;
  readonly child: string;
}

export interface ComparisonOptions {
  readonly ports: SqlPorts;
  readonly begin: (foreignKeys: ForeignKeys) => Promise<OpenTransaction>;
  /** A cascade that the schema before the batch suggests. It stands unless both runs end the same. */
  readonly suspected: Cascade | null;
}

const pageRows = { first: 1024, max: 65_536 };

/** @returns null if no `DROP TABLE` cascades, or if the remaining tables end the same either way. */
export async function lastingCascade(
  statements: readonly Statement[],
  { ports, begin, suspected }: ComparisonOptions,
): Promise<Cascade | null> {
  let steps: readonly Step[];
  try {
    steps = statements.flatMap((statement) => stepsOf(statement, ports));
  } catch {
    // The batch itself reports its invalid statement.
    return suspected;
  }
  const cascades = suspected === null ? [] : [suspected];
  /** The digest of each table that the batch may have changed. Null: a statement has failed. */
  const run = async (foreignKeys: ForeignKeys): Promise<ReadonlyMap<string, string> | null> => {
    const transaction = await begin(foreignKeys);
    const query: Query = async (sql, ...params) => (await transaction.run({ kind: 'sql', sql, params })).rows;
    try {
      const names = await withDependents(
        query,
        statements.flatMap(({ sql }) => namesIn(sql)),
      );
      for (const step of steps) {
        if (foreignKeys === 'on') cascades.push(...(await cascadesOf(query, step)));
        if (!(await succeeds(transaction, step))) return null;
      }
      return cascades.length === 0 ? new Map() : await digestsOf(query, names);
    } finally {
      transaction.abandon();
    }
  };
  const on = await run('on');
  const [first] = cascades;
  if (on === null || first === undefined) return suspected;
  if (on.size === 0) return null;
  const off = await run('off');
  const differing = [...on.keys()].filter((table) => on.get(table) !== off?.get(table));
  if (differing.length === 0) return null;
  return cascades.find(({ child }) => differing.includes(child)) ?? first;
}

/** One step for each write. Both runs get the same time and random numbers. */
function stepsOf(statement: Statement, ports: SqlPorts): readonly Step[] {
  const parts = splitStatements(statement.sql);
  if (parts.length === 0 || (parts.length > 1 && parts.some(beginsWithControl)))
    return parts.flatMap((sql) => stepsOf({ sql, params: [] }, ports));
  const control = controlStatement(statement.sql);
  if (control?.kind === 'pragma') {
    const meaning = meaningOf(control, defaultFlags, true);
    if (meaning.kind !== 'flag' || meaning.name === 'foreign_keys') return [];
    return [{ kind: 'pragma', name: meaning.name, value: Number(meaning.isOn) }];
  }
  if (control !== null) return [savepointStatement(statement.sql) ?? []].flat();
  const { sql: text, params } = withExactValues(statement);
  return parseStatements(text)
    .filter(({ readOnly }) => !readOnly)
    .map(({ sql, paramCount }) => {
      const { atMs, seed } = timeAndSeed(ports, introducedIn.scripts);
      return { kind: 'sql', sql, params: params.slice(0, paramCount), atMs, seed };
    });
}

async function cascadesOf(query: Query, step: Step): Promise<readonly Cascade[]> {
  const [statement] = step.kind === 'sql' ? tableStatements(step.sql) : [];
  if (statement?.kind !== 'drop') return [];
  const { table } = statement;
  return (await childrenOf(query, table, /CASCADE|SET/)).map((child) => ({ table, child }));
}

/** @throws for a failure that the statement might not have when it runs again. */
async function succeeds(transaction: OpenTransaction, step: Step): Promise<boolean> {
  try {
    await transaction.run(step);
    return true;
  } catch (error) {
    if (error instanceof SqliteError && /^SQLITE_(?!BUSY)/.test(error.code)) return false;
    throw error;
  }
}

async function digestsOf(query: Query, names: ReadonlySet<string>): Promise<ReadonlyMap<string, string>> {
  const digests = new Map<string, string>();
  for (const [name] of await query("SELECT lower(name) FROM sqlite_schema WHERE type = 'table'"))
    if (names.has(String(name))) digests.set(String(name), await digestOf(query, String(name)));
  return digests;
}

async function digestOf(query: Query, table: string): Promise<string> {
  const hash = createHash('sha256');
  let { first: limit, max } = pageRows;
  for (let offset = 0; ;) {
    try {
      const rows = await query(`SELECT * FROM ${quotedName(table)} LIMIT ${limit} OFFSET ${offset}`);
      for (const row of rows) hash.update(pack(row));
      if (rows.length < limit) return hash.digest('base64');
      offset += limit;
      limit = Math.min(2 * limit, max);
    } catch (error) {
      if (limit === 1 || SqliteError.from(error).code !== 'SQL_RESULT_TOO_LARGE') throw error;
      limit = max = limit / 2;
    }
  }
}
