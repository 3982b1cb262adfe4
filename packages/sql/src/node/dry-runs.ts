/**
 * Detects a write that never ends before it is in the Raft log. There it would stop every replica, again after each restart.
 *
 * Most writes need no dry run: SQLite's plan shows that their work is proportional to the data. That is checked once per SQL string and schema. Other
 * writes first run in a child process, which is killed at the time limit.
 */
import { ClusterError, type Done, toPromise } from '@cluster/core';
import type { Statement } from '@cluster/transactions';
import { initialCounters, type Script } from '../script.ts';
import { parseStatements } from '../statements.ts';
import type { DryRunCalls } from './messages.ts';
import type { ReaderThread } from './read-pool.ts';
import { WorkerPool } from './worker-pool.ts';
import { startProcess, type Thread } from './thread.ts';

/** New statistics change the plan. */
const judgedAgainMs = 60_000;
const textsMax = 4096;
/** One caller gets half of them. */
const processesMax = 4;
/** Values in a text do not change its plan. */
const values = /'(?:[^']|'')*'|-?\b\d[\w.]*(?:[-+]\d+)?\b|\bNULL\b/g;
/** Nor do further rows of a list. */
const furtherRows = /(\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\))(?:\s*,\s*\1)+/g;
/** Whatever comes in such numbers has texts of its own. */
const keptLength = 16 * 1024;

export interface DryRunsOptions {
  readonly program: URL;
  readonly path: string;
  readonly timeMaxMs: number;
  readonly read: <T>(ask: (thread: ReaderThread, done: Done<T>) => void) => Promise<T>;
  /** Runs work while the writer thread leaves the database file unlocked. */
  readonly exclusively: (work: () => Promise<void>) => Promise<void>;
}

export class DryRuns {
  readonly #options: DryRunsOptions;
  /** Texts whose work is in proportion to the data, with the time until that holds. */
  readonly #proportional = new Map<string, number>();
  readonly #processes: WorkerPool<DryRunCalls>;
  #schemaChanges = 0;
  #judging: Promise<unknown> = Promise.resolve();

  constructor(options: DryRunsOptions) {
    this.#options = options;
    const { program, path } = options;
    this.#processes = new WorkerPool(() => startProcess(program, { purpose: 'dryRun', path }), processesMax);
  }

  /**
   * Undefined for a write that is known to end.
   * @param caller who writes, for fair scheduling.
   * @throws ClusterError `SQL_WRITE_TOO_LONG`
   */
  admit(write: Statement, caller?: string): Promise<void> | undefined {
    const verdict = this.judge(write.sql);
    if (verdict === true) return undefined;
    return verdict.then((isProportional) =>
      isProportional === false ? this.#run(write, caller) : undefined,
    );
  }

  /** Whether the plan shows that the work is proportional to the data. Null: the only statement does not compile now. */
  judge(sql: string): true | Promise<boolean | null> {
    // Most SQL has parameters in place of values, and is known as it is.
    if (sql.length <= keptLength && this.#isKnown(sql)) return true;
    const text = sql.replace(values, '?').replace(furtherRows, '$1');
    if (this.#isKnown(text)) return true;
    // One at a time: each may start a thread, and many equal writes may arrive together.
    const judging = this.#judging.then(() => this.#isKnown(text) || this.#judge(sql, text));
    this.#judging = judging.catch(() => undefined);
    return judging;
  }

  /**
   * Dry-runs the last step of a transaction. If it follows writes, they are really executed, and this replica applies nothing meanwhile.
   * @throws ClusterError `SQL_WRITE_TOO_LONG`
   */
  runLast(script: Script, caller?: string): Promise<void> {
    const [only, ...others] = script.steps.filter((step) => step.kind === 'sql');
    return only !== undefined && others.length === 0 ? this.#run(only, caller) : this.#replay(script, caller);
  }

  /** A new trigger or view can make known SQL endless. */
  schemaChanged(): void {
    this.#proportional.clear();
    this.#schemaChanges++;
  }

  close(): Promise<void> {
    return this.#processes.close();
  }

  async #judge(sql: string, text: string): Promise<boolean | null> {
    const schemaChanges = this.#schemaChanges;
    const isProportional = await this.#options
      .read<boolean | null>((thread, done) => thread.call('judge', [sql], done))
      // A failed reader thread must not block writes.
      .catch(() => null);
    if (isProportional !== true || text.length > keptLength || schemaChanges !== this.#schemaChanges)
      return isProportional;
    if (this.#proportional.size >= textsMax) this.#proportional.clear();
    this.#proportional.set(text, performance.now() + judgedAgainMs);
    return true;
  }

  #isKnown(text: string): boolean {
    return (this.#proportional.get(text) ?? 0) > performance.now();
  }

  #run(write: Statement, caller: string | undefined): Promise<void> {
    if (recursesOverOwnWrites(write.sql))
      return this.#replay(
        { steps: [{ kind: 'sql', ...write }], counters: initialCounters, foreignKeys: 'off' },
        caller,
      );
    return this.#inProcess(caller, (thread, limit) => limit((done) => thread.call('run', [write], done)));
  }

  #replay(script: Script, caller: string | undefined): Promise<void> {
    return this.#inProcess(caller, (thread, limit) =>
      this.#options.exclusively(() => limit((done) => thread.call('replay', [script], done))),
    );
  }

  /** @param work gets a function that makes a call to the process within the time limit. */
  async #inProcess(
    caller: string | undefined,
    work: (
      thread: Thread<DryRunCalls>,
      limit: (call: (done: Done<void>) => void) => Promise<void>,
    ) => Promise<void>,
  ): Promise<void> {
    const { timeMaxMs } = this.#options;
    const { thread, leave } = await this.#processes.take(caller);
    const limit = async (call: (done: Done<void>) => void): Promise<void> => {
      const timer = setTimeout(() => thread.kill(), timeMaxMs);
      await toPromise(call).catch(() => undefined);
      clearTimeout(timer);
      if (thread.hasFailed) throw tooLong(timeMaxMs);
    };
    try {
      const hasStarted = await toPromise<void>((done) => thread.call('start', [], done)).then(
        () => true,
        // A process that cannot start must not block writes.
        () => false,
      );
      if (hasStarted) await work(thread, limit);
    } finally {
      leave();
    }
  }
}

/** Whether a recursive CTE follows a statement whose rows could make it endless. A dry run that changes nothing would not see them. */
function recursesOverOwnWrites(sql: string): boolean {
  const statements = parseStatements(sql);
  const first = statements.findIndex(({ changesRows }) => changesRows);
  return (
    first !== -1 &&
    statements.slice(first + 1).some((one) => /\bwith\b/i.test(one.sql) && /\bunion\b/i.test(one.sql))
  );
}

const tooLong = (timeMaxMs: number): ClusterError =>
  new ClusterError({
    code: 'SQL_WRITE_TOO_LONG',
    fault: 'caller',
    message: `The statement exceeded the limit of ${timeMaxMs} ms, or ran out of memory, in a dry run. It was not executed.`,
    advice:
      'Check for an unbounded recursive CTE or a join without a condition. Split a write that needs more time, or raise `writeTimeMaxMs`.',
    retry: 'useless',
  });

/** For a script of several steps. Its client then runs them as an interactive transaction, which dry-runs each where needed. */
export const unbounded = (): ClusterError =>
  new ClusterError({
    code: 'SQL_WRITE_TOO_LONG',
    fault: 'caller',
    message: 'The query plans of the batch do not bound its run time. It was not executed.',
    advice: 'Run its statements in an interactive transaction.',
    retry: 'useless',
  });
