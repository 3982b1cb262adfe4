/**
 * Sends the same scripts to a node and to a plain SQLite file: on one connection over HTTP, and on another in process. Rows, types, column names,
 * errors, the transaction state and the final contents must agree.
 */
import { join } from 'node:path';
import { describeError, type Prng, stringifyPlain } from '@cluster/core';
import type { SqlValue, Statement } from '@cluster/manager';
import {
  type LibsqlClient,
  libsqlClient,
  type LibsqlInValue,
  type LibsqlResultSet,
  type LibsqlTransaction,
} from '@cluster/sql';
import { DatabaseFile, resultCodeOf } from '@cluster/sql/internal';
import { demand, type FuzzSubject, type FuzzTarget, type Verdict } from '../target.ts';
import { digestOf } from './sql-copy.ts';
import { execute, type HranaConnection, ServedNode, toHrana } from './sql-server.ts';
import { Statements } from './sql-statements.ts';

const scriptsPerNode = 300;
const values: readonly SqlValue[] = [
  null,
  0n,
  1n,
  3n,
  -7n,
  2n ** 40n,
  2n ** 62n,
  0.5,
  -1e100,
  1e-300,
  '',
  'x',
  '3',
  'ä;\'"',
  `\uFEFF${'b'.repeat(70)}`,
  Uint8Array.of(0, 255),
];
const comments = ['', '', '', '/* c; */ ', '-- c\n'];
const control = [
  ...'BEGIN,BEGIN,BEGIN IMMEDIATE,begin exclusive transaction,COMMIT,COMMIT,END,ROLLBACK,COMMIT now'.split(
    ',',
  ),
  ...['a', 'A', '"b c"'].flatMap((name) => [
    `SAVEPOINT ${name}`,
    `RELEASE ${name}`,
    `ROLLBACK TO SAVEPOINT ${name}`,
  ]),
  ...[
    'foreign_keys = OFF',
    'foreign_keys = ON',
    'foreign_keys',
    'user_version = 5',
    'user_version',
    'table_info(t1)',
  ].map((one) => `PRAGMA ${one}`),
];
const primaryCodes = new Map([
  [1, 'SQLITE_ERROR'],
  [19, 'SQLITE_CONSTRAINT'],
  [20, 'SQLITE_MISMATCH'],
]);

type Result =
  | { readonly error: string; readonly code?: string | undefined }
  | {
      readonly columns: readonly { readonly name: string; readonly type: string | null }[];
      readonly rows: readonly (readonly SqlValue[])[];
      readonly changes: number;
    };

/** A connection to the plain file. */
class Plain {
  readonly file: DatabaseFile;

  constructor(path: string) {
    this.file = new DatabaseFile(path);
    this.file.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF');
  }

  close(): void {
    // The driver closes the file only when its statements are collected.
    if (this.file.isTransaction) this.file.exec('ROLLBACK');
    this.file.close();
  }

  run({ sql, params }: Statement): Result {
    try {
      // The driver binds tiny positive numbers as 0, so both sides negate them.
      const text = sql.replaceAll(/\?(\d+)/g, (found, at: string) =>
        params[Number(at) - 1] === 1e-300 ? `(-${found})` : found,
      );
      const statement = this.file.prepare(text);
      const bound = params.map((value) => (value === 1e-300 ? -value : value));
      const rows = statement.columns.length === 0 ? (statement.run(bound), []) : statement.all(bound);
      const changes = isDml(sql) ? Number(this.file.prepare('SELECT 1').run().changes) : 0;
      return { columns: statement.typedColumns, rows, changes };
    } catch (error) {
      // The driver has no code for an error that occurs while rows are read.
      return {
        error: describeError(error).replace(/\.$/, ''),
        code: primaryCodes.get((resultCodeOf(error) ?? 0) & 0xff),
      };
    }
  }
}

const isDml = (sql: string): boolean => /^(?:\/\*.*?\*\/ |--.*\n)?(?:INSERT|UPDATE|DELETE|WITH)/.test(sql);

class Differential implements FuzzSubject {
  readonly #reached = { statements: 0, errors: 0, inTransaction: 0, batches: 0, snapshotReads: 0 };
  #node: ServedNode | null = null;
  #scripts = 0;
  /** The statements of the current script, for reports. */
  #history: string[] = [];

  async feed(prng: Prng): Promise<Verdict> {
    if (this.#scripts++ % scriptsPerNode === 0) {
      await this.close();
      this.#node = await ServedNode.start();
    }
    const node = this.#node as ServedNode;
    const path = join(node.folder, 'plain.db');
    const [first, second] = [new Plain(path), new Plain(path)];
    const stream = node.connect('writer');
    const errors = this.#reached.errors;
    this.#history = [];
    try {
      await this.#script(prng, { stream, first, second, client: libsqlClient(node.manager) });
    } finally {
      await stream.send({ type: 'close' });
      first.close();
      second.close();
    }
    this.#demand(digestOf(node.path) === digestOf(path), 'the final contents differ');
    return this.#reached.errors > errors ? 'rejected' : 'taken';
  }

  reached(): Readonly<Record<string, number>> {
    return this.#reached;
  }

  async close(): Promise<void> {
    await this.#node?.close();
    this.#node = null;
  }

  async #script(
    prng: Prng,
    {
      stream,
      first,
      second,
      client,
    }: { stream: HranaConnection; first: Plain; second: Plain; client: LibsqlClient },
  ): Promise<void> {
    const statements = new Statements(prng, () => prng.pick(values) ?? null, true);
    const next = (): Statement => statements.next() as Statement;
    const plain = (sql: string): Statement => ({ sql, params: [] });
    let reading: LibsqlTransaction | null = null;
    // SQLite also changes them in failed statements and in DDL.
    let areCountersExact = true;
    // So that tables stay small.
    const script = [plain(`DELETE FROM t${prng.below(4)} WHERE a NOT IN (1, 3)`)];
    for (let left = prng.between(3, 14); left > 0; left--) {
      const kind = prng.below(20);
      if (kind < 6) script.push(plain(prng.pick(control) as string));
      else if (kind < 17) script.push(next());
      else if (kind === 17 && areCountersExact) script.push(plain('SELECT changes(), last_insert_rowid()'));
      else if (kind === 17 && first.file.isTransaction) script.push(plain('PRAGMA defer_foreign_keys = ON'));
      else if (kind === 18 && reading === null && !first.file.isTransaction)
        await this.#batch(client, second, Array.from({ length: prng.between(1, 4) }, next));
      else {
        if (reading === null) {
          // In SQLite, a statement that does not compile starts no snapshot.
          const start = 'SELECT count(*) FROM sqlite_schema';
          second.file.exec(`BEGIN; ${start}`);
          reading = await client.transaction('read');
          await reading.execute(start);
        }
        const query = plain(`SELECT * FROM t${prng.below(4)}`);
        const expected = second.run(query);
        this.#reached.snapshotReads++;
        this.#history.push(`snapshot: ${query.sql}`);
        this.#compare(await reading.execute(query.sql).then(fromClient, fromError), asInClient(expected));
      }
      for (const { sql, params } of script.splice(0)) {
        const result = await this.#overHttp(stream, first, { sql: `${prng.pick(comments)}${sql}`, params });
        areCountersExact &&= !('error' in result) && !/^(?:CREATE|DROP|ALTER|ANALYZE)/.test(sql);
      }
    }
    if (first.file.isTransaction && prng.chance(0.8)) await this.#overHttp(stream, first, plain('COMMIT'));
    await reading?.commit();
  }

  async #overHttp(stream: HranaConnection, plain: Plain, statement: Statement): Promise<Result> {
    this.#history.push(stringifyPlain(statement));
    this.#reached.statements++;
    if (plain.file.isTransaction) this.#reached.inTransaction++;
    const expected = plain.run(statement);
    const [answer, state] = await stream.send(execute(statement.sql, statement.params), {
      type: 'get_autocommit',
    });
    const {
      cols = [],
      rows = [],
      affected_row_count: changes = 0,
    } = answer?.type === 'ok' ? (answer.response.result ?? {}) : {};
    const found: object =
      answer?.type === 'error'
        ? { error: answer.error.message, code: answer.error.code }
        : { columns: cols.map(({ name, decltype }) => ({ name, type: decltype })), rows, changes };
    this.#compare(
      found,
      'error' in expected ? expected : { ...expected, rows: expected.rows.map((row) => row.map(toHrana)) },
    );
    const isAutocommit = state?.type === 'ok' && state.response.is_autocommit === true;
    this.#demand(isAutocommit !== plain.file.isTransaction, `autocommit is ${isAutocommit}`);
    return expected;
  }

  async #batch(client: LibsqlClient, plain: Plain, statements: readonly Statement[]): Promise<void> {
    this.#reached.batches++;
    this.#history.push(`batch: ${stringifyPlain(statements)}`);
    const expected: Result[] = [];
    plain.file.exec('BEGIN');
    for (const statement of [...statements, { sql: 'COMMIT', params: [] }])
      if (!expected.some((result) => 'error' in result)) expected.push(plain.run(statement));
    if (plain.file.isTransaction) plain.file.exec('ROLLBACK');
    const failure = expected.find((result) => 'error' in result);
    const batch = client.batch(
      statements.map(({ sql, params }) => ({ sql, args: params as LibsqlInValue[] })),
    );
    const found = await batch.then(
      (results) => results.map(fromClient),
      (error: unknown) => [fromError(error)],
    );
    for (const [at, result] of (failure === undefined ? expected.slice(0, -1) : [failure]).entries())
      this.#compare(found[at] ?? {}, asInClient(result));
  }

  #compare(found: object, expected: object): void {
    const isError = 'error' in expected;
    if (isError) this.#reached.errors++;
    const isCodeKnown = !isError || (expected as { code?: string }).code !== undefined;
    const [ours, theirs] = [found, expected].map((one) =>
      stringifyPlain(isCodeKnown ? one : { ...one, code: null }),
    );
    this.#demand(ours === theirs, `we return ${ours}, and SQLite ${theirs}`);
  }

  #demand(claim: boolean, problem: string): void {
    demand(claim, `${problem}, after:\n${this.#history.join('\n')}`);
  }
}

const fromClient = ({ columns, columnTypes, rows, rowsAffected }: LibsqlResultSet): Result => ({
  columns: columns.map((name, at) => ({ name, type: columnTypes[at] || null })),
  rows: rows.map((row) =>
    Array.from(row, (value) => (value instanceof ArrayBuffer ? new Uint8Array(value) : value)),
  ),
  changes: rowsAffected,
});

function fromError(error: unknown): Result {
  const { reason, code } = error as { readonly reason: string; readonly code: string };
  return { error: reason, code };
}

/** The client returns integers as numbers where that is exact. */
const asInClient = (result: Result): Result =>
  'error' in result
    ? result
    : {
        ...result,
        rows: result.rows.map((row) =>
          row.map((value) =>
            typeof value === 'bigint' && BigInt.asIntN(54, value) === value ? Number(value) : value,
          ),
        ),
      };

export const sqlDifferentialTarget: FuzzTarget = {
  name: 'sql-differential',
  make: () => new Differential(),
};
