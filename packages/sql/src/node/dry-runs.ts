/**
 * Finds out that a write never ends before it is in the log. There it would stop every replica, again after each restart.
 *
 * Most writes need no trial: SQLite's plan shows that their work is in proportion to the data. That is judged once a text. Others run in a
 * process of their own first, which is killed when the time is over.
 */
import { ClusterError, type Done, toPromise } from '@cluster/core';
import type { Statement } from '@cluster/transactions';
import type { DryRunCalls } from './messages.ts';
import type { ReaderThread } from './read-pool.ts';
import { WorkerPool } from './worker-pool.ts';
import { startProcess } from './thread.ts';

/** An index that was removed changes the plan. */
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
}

export class DryRuns {
  readonly #options: DryRunsOptions;
  /** Texts whose work is in proportion to the data, with the time until that holds. */
  readonly #proportional = new Map<string, number>();
  readonly #processes: WorkerPool<DryRunCalls>;
  #judging: Promise<unknown> = Promise.resolve();

  constructor(options: DryRunsOptions) {
    this.#options = options;
    const { program, path } = options;
    this.#processes = new WorkerPool(() => startProcess(program, { purpose: 'try', path }), processesMax);
  }

  /**
   * Undefined for a write that is known to end.
   * @param caller who writes. Callers take turns.
   * @throws ClusterError `SQL_WRITE_TOO_LONG`
   */
  admit(write: Statement, caller?: string): Promise<void> | undefined {
    // Most texts have parameters in place of values, and are known as they are.
    if (write.sql.length <= keptLength && this.#isKnown(write.sql)) return undefined;
    const text = write.sql.replace(values, '?').replace(furtherRows, '$1');
    return this.#isKnown(text) ? undefined : this.#judge(write, text, caller);
  }

  close(): Promise<void> {
    return this.#processes.close();
  }

  async #judge(write: Statement, text: string, caller: string | undefined): Promise<void> {
    // One after the other: a judgement may start a thread, and many writes of one text may come together.
    const judging = this.#judging.then(() => this.#isKnown(text) || this.#isProportional(write.sql, text));
    this.#judging = judging.catch(() => undefined);
    if (!(await judging)) return this.#try(write, caller);
  }

  async #isProportional(sql: string, text: string): Promise<boolean> {
    const isProportional = await this.#options
      .read<boolean>((thread, done) => thread.call('isProportional', [sql], done))
      // A reading thread that fails must not keep anybody from writing.
      .catch(() => true);
    if (!isProportional) return false;
    if (text.length > keptLength) return true;
    if (this.#proportional.size >= textsMax) this.#proportional.clear();
    this.#proportional.set(text, performance.now() + judgedAgainMs);
    return true;
  }

  #isKnown(text: string): boolean {
    return (this.#proportional.get(text) ?? 0) > performance.now();
  }

  async #try(write: Statement, caller: string | undefined): Promise<void> {
    const { thread, leave } = await this.#processes.take(caller);
    let timer: NodeJS.Timeout | undefined;
    try {
      await toPromise<void>((done) => thread.call('start', [], done));
    } catch {
      // A process that cannot start must not keep anybody from writing.
      return leave();
    }
    try {
      timer = setTimeout(() => thread.kill(), this.#options.timeMaxMs);
      await toPromise<void>((done) => thread.call('run', [write], done));
    } catch {
      // Only a process that has ended was inside the write.
      if (thread.hasFailed) throw tooLong(this.#options.timeMaxMs);
    } finally {
      clearTimeout(timer);
      leave();
    }
  }
}

const tooLong = (timeMaxMs: number): ClusterError =>
  new ClusterError({
    code: 'SQL_WRITE_TOO_LONG',
    fault: 'caller',
    message: `The write did not end within ${timeMaxMs} ms, or took all memory. Nothing was written.`,
    advice:
      'Look for a recursion without an end, or a join without a condition. Divide a write that needs more time, or raise `writeTimeMaxMs`.',
    retry: 'useless',
  });
