/**
 * Runs the statements of a two-phase commit transaction provisionally on the writer connection. The SQLite transaction is never committed.
 * It stays open until the connection is needed for something else, so that further statements need not replay the earlier ones.
 */
import type { Write } from '../../../commands.ts';
import { mayBeLong, type SqlResult } from '../../../results.ts';
import { savepointStatement } from '../../sqlite/control-statements.ts';
import { type Executor, writeOptions } from '../../apply/worker/executor.ts';

export interface Rehearsed {
  /** One per statement, up to the first that failed. */
  readonly results: readonly SqlResult[];
  /** Whether further statements can follow without a replay. */
  readonly isOpen: boolean;
  /** Whether the last statement has rolled back the transaction, as `INSERT OR ROLLBACK` does. */
  readonly isRolledBack: boolean;
}

export class Rehearsal {
  readonly #executor: Executor;
  /** The statements in the open transaction; null: there is none. */
  #statements: Write[] | null = null;

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  get statements(): readonly Write[] {
    return this.#statements ?? [];
  }

  /** A statement that fails leaves no changes. @param isAdmitted whether the last one may run even if it is not known to end. */
  run(statements: readonly Write[], isAdmitted: boolean): Rehearsed {
    const executor = this.#executor;
    if (this.#statements === null) executor.connection.begin();
    this.#statements ??= [];
    const results: SqlResult[] = [];
    for (const statement of statements) {
      const savepoint = savepointStatement(statement.sql);
      const result =
        savepoint === null
          ? this.#run(statement, isAdmitted || statement !== statements.at(-1))
          : executor.savepoint(savepoint);
      results.push(result);
      if (!result.ok) break;
      this.#statements.push(statement);
    }
    if (!executor.isOpen) this.end();
    return { results, isOpen: executor.isOpen, isRolledBack: !executor.isOpen };
  }

  #run(statement: Write, isAdmitted: boolean): SqlResult {
    const executor = this.#executor;
    const run = (): SqlResult => executor.write(statement, true);
    // An admitted query also tries the meter: its first run may have used it, with another plan and so another order of rows.
    if ((isAdmitted && !this.#isQuery(statement.sql)) || executor.isBounded(statement.sql)) return run();
    executor.connection.counters = {};
    const result = executor.runIfCheap(statement, writeOptions, run);
    return result === mayBeLong && isAdmitted ? run() : result;
  }

  #isQuery(sql: string): boolean {
    try {
      return this.#executor.parse(sql).every(({ readOnly }) => readOnly);
    } catch {
      // Running the statement returns this error as its result.
      return false;
    }
  }

  end(): void {
    if (this.#statements === null) return;
    this.#statements = null;
    this.#executor.connection.rollback();
  }
}
