/**
 * Chooses where a query runs.
 *
 * Point reads run on the main thread. The SQLite binding cannot interrupt a statement, and a thread inside one cannot be terminated. So
 * threads run only queries whose plan bounds their run time. Any other query runs in a child process, which is killed when the caller
 * cancels.
 */
import { type Clock, type Done, toPromise } from '@cluster/core';
import { onAbort, StatementTimes } from '@cluster/core/support';
import type { SqlValue, Statement } from '@cluster/transactions';
import { accepted, errorOf } from '../../errors.ts';
import { columnsOf, type SqlColumn, type SqlResult } from '../../results.ts';
import { readScript, scriptKind } from '../../script.ts';
import type { ReaderCalls, SnapshotCalls } from '../threads/messages.ts';
import { type PooledWorker, WorkerPool } from '../threads/worker-pool.ts';
import { ReadPool, type ReaderThread } from './read-pool.ts';
import { ShortReads, type ShortResult } from './short-reads.ts';
import { Thread, type ThreadPort } from '../threads/thread.ts';
import type { SqlPorts } from '../ports.ts';

/** Processes for queries that may take long, and threads for results that are read in pages. One caller gets half of them. */
const processesMax = 8;
/** With `lightFirst`. So a single caller can run three heavy queries and one light one. */
const heavyMax = 6;
const downloadsMax = 32;
const largeLength = 512 * 1024;

const mayBeLong = (result: SqlResult): boolean => !result.ok && result.mayBeLong === true;

/** A compiled statement takes up to 100 times its length, and only a garbage collection frees it. V8 does not know that size. */
const isLarge = ({ sql, params }: Statement): boolean =>
  sql.length > largeLength ||
  (scriptKind(sql) !== null &&
    params[0] instanceof Uint8Array &&
    params[0].length > largeLength &&
    readScript(params).steps.some((step) => step.kind === 'sql' && step.sql.length > largeLength));

type Ask<T> = (thread: ReaderThread, done: Done<T>) => void;

export class ReadDispatch {
  readonly #clock: Clock;
  readonly #short: ShortReads;
  readonly #readers: ReadPool;
  readonly #downloads: WorkerPool<ReaderCalls>;
  /** Null without child processes: then threads run all queries. */
  readonly #processes: WorkerPool<ReaderCalls> | null;
  readonly #startSnapshots: () => Thread<SnapshotCalls>;
  /** Started by the first read transaction. */
  #snapshots: Thread<SnapshotCalls> | null = null;
  /** Of the queries in processes. */
  readonly #times = new StatementTimes();

  /** @param guard is applied to every thread and process. */
  constructor(
    ports: SqlPorts,
    path: string,
    lightFirst = false,
    guard = (port: ThreadPort): ThreadPort => port,
  ) {
    const data = { purpose: 'query', path } as const;
    const { backgroundClock, startProcess } = ports;
    this.#clock = ports.clock;
    this.#short = new ShortReads(path, ports);
    const isOnlyForShort = startProcess !== null;
    const start = (): ThreadPort => guard(ports.startThread({ ...data, isOnlyForShort }));
    this.#readers = new ReadPool(start, backgroundClock);
    this.#readers.prepare();
    this.#startSnapshots = () => new Thread(guard(ports.startThread({ purpose: 'snapshot', path })));
    this.#downloads = new WorkerPool(start, backgroundClock, downloadsMax);
    this.#processes =
      startProcess &&
      new WorkerPool(
        () => guard(startProcess(data)),
        backgroundClock,
        processesMax,
        lightFirst ? heavyMax : processesMax,
      );
  }

  /** Queries that wait for a thread. */
  get waiting(): number {
    return this.#readers.waiting;
  }

  get stuckMs(): number {
    return this.#readers.stuckMs;
  }

  /** How long the oldest query has waited for a thread or a process. */
  get queuedMs(): number {
    return Math.max(this.#readers.queuedMs, this.#processes?.queuedMs ?? 0);
  }

  /** Runs a query in this thread, in this turn of the event loop or in the next one. Null: it has to wait for a thread, with `query`. */
  queryNow(query: Statement, resultBytesMax: number, isTyped = false): ShortResult | Promise<ShortResult> {
    return this.#short.read(query, resultBytesMax, isTyped);
  }

  /** @throws ClusterError `SQL_REJECTED` for a statement that does not compile. */
  async describe(sql: string): Promise<readonly SqlColumn[]> {
    const short = this.#short.columnsOf(sql);
    if (short !== null) return short;
    const result = await this.run<SqlResult>((thread, done) => thread.call('describe', [sql], done));
    if (!result.ok) throw errorOf(result);
    return columnsOf(result);
  }

  /** Runs a query of a read transaction. */
  inSnapshot(...call: Parameters<SnapshotCalls['read']>): Promise<ReturnType<SnapshotCalls['read']>> {
    const thread = (this.#snapshots ??= this.#startSnapshots());
    return toPromise((done) =>
      thread.call('read', call, (outcome) => {
        // A thread that could not start, for lack of file descriptors, holds no snapshot. The next transaction tries again.
        const hasNotStarted = !outcome.ok && outcome.error.message.includes('Worker initialization failure');
        if (hasNotStarted && this.#snapshots === thread) this.#snapshots = null;
        done(outcome);
      }),
    );
  }

  endSnapshot(transaction: number): void {
    this.#snapshots?.call('end', [transaction], () => undefined);
  }

  position(): ReturnType<ShortReads['position']> {
    return this.#short.position();
  }

  /** Called when writes were applied: the next query sees them. */
  applied(): void {
    this.#short.endSnapshot();
  }

  /** @param signal aborts when the caller has gone, which ends the query. */
  async query(
    query: Statement,
    resultBytesMax: number,
    caller?: string,
    signal?: AbortSignal,
  ): Promise<SqlResult> {
    const ask: Ask<SqlResult> = (thread, done) => thread.call('read', [query, resultBytesMax], done);
    const result = await this.run(ask, caller, signal, isLarge(query));
    if (this.#processes === null || !mayBeLong(result)) return result;
    const place = await this.#processes.take(caller, signal, this.#times.isHeavy(query.sql));
    const startMs = this.#clock.nowMs();
    const stopWaiting = onAbort(signal, () => place.thread.kill());
    try {
      return await toPromise<SqlResult>((done) => ask(place.thread, done));
    } finally {
      stopWaiting();
      this.#times.add(query.sql, this.#clock.nowMs() - startMs);
      place.leave();
    }
  }

  /** Yields the rows of one query, which are read in pages. */
  async *rows(query: Statement, caller?: string): AsyncGenerator<readonly SqlValue[]> {
    const place = await this.#open(query, caller);
    try {
      for (;;) {
        const next = toPromise<SqlResult>((done) => place.thread.call('next', [], done));
        const { rows } = accepted(await next);
        if (rows.length === 0) return;
        yield* rows;
      }
    } finally {
      place.thread.call('stop', [], () => place.leave());
    }
  }

  /** @returns the pool worker from which the rows can be read. */
  async #open(
    query: Statement,
    caller: string | undefined,
    places = this.#downloads,
  ): Promise<PooledWorker<ReaderCalls>> {
    const place = await places.take(caller);
    try {
      const result = await toPromise<SqlResult>((done) => place.thread.call('open', [query], done));
      if (this.#processes === null || !mayBeLong(result)) {
        accepted(result);
        return place;
      }
    } catch (error) {
      place.leave();
      throw error;
    }
    place.leave();
    return this.#open(query, caller, this.#processes);
  }

  /** Runs work that ends soon. @param retires whether its thread ends afterwards. */
  async run<T>(ask: Ask<T>, caller?: string, signal?: AbortSignal, retires = false): Promise<T> {
    const thread = await this.#readers.take(caller, signal);
    return toPromise<T>((done) =>
      ask(thread, (outcome) => {
        if (retires) this.#readers.retire(thread);
        else this.#readers.giveBack(thread);
        done(outcome);
      }),
    );
  }

  async close(): Promise<void> {
    this.#short.close();
    await Promise.all([
      this.#readers.close(),
      this.#downloads.close(),
      this.#processes?.close(),
      this.#snapshots?.close(),
    ]);
  }
}
