/** The manager's database port on SQLite, with a thread that writes and others that read. */
import { chmodSync, closeSync, existsSync, openSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { BlockCopier, ClusterError, describeError, type Done, toPromise } from '@cluster/core';
import { type FolderLock, lockFolder, systemRandom, systemWallClock } from '@cluster/core/node';
import type {
  Database,
  DatabaseRules,
  DatabaseTransactions,
  QueryRows,
  SqlParams,
  SqlValue,
  StateMachine,
  Statement,
  StatementResult,
  WriteSharing,
} from '@cluster/transactions';
import { withNumbers } from '@cluster/transactions/database';
import { calls } from '../arguments.ts';
import { type CopyMark, encodeCommand, newestRules, type Write } from '../commands.ts';
import { accepted, diskFull, waiting } from '../errors.ts';
import { mayShareEntry, packedRules, packShared, packWrite, readResult, splitResults } from '../packed.ts';
import type { SqlColumn } from '../results.ts';
import { remainingChanges, savepointCommand } from '../savepoints.ts';
import { outdated, takeSettings } from '../settings.ts';
import { parseStatements } from '../statements.ts';
import { withExactValues } from '../values.ts';
import type { Batch } from './batch-parts.ts';
import { DiskSpace } from './disk-space.ts';
import type { Applied, ApplyOptions, Rehearsed } from './engine.ts';
import { Snapshots, removeSnapshotFiles } from './snapshots.ts';
import type { WriterCalls } from './messages.ts';
import { withApplyRetry } from './apply-retry.ts';
import type { ReaderThread } from './read-pool.ts';
import { ReadDispatch } from './read-dispatch.ts';
import { settle } from './settle.ts';
import { failed, startThread, Thread } from './thread.ts';
import { DryRuns } from './dry-runs.ts';

/** Where the database is, and how large its results may be. */
export interface SqliteOptions {
  /** The folder of the database; made when it is not there. Each node has its own, and each database of a node. */
  readonly dir: string;
  /** Largest result of `query` and `read`, in bytes. Default 8 MiB. `rows()` has no limit. */
  readonly resultBytesMax?: number;
  /**
   * How long a write may take that may never end, such as a recursion or a join without a condition, in milliseconds. It is tried before it is
   * written. Default 5000.
   */
  readonly writeTimeMaxMs?: number;
  /**
   * Whether heavy queries never get the last free process: those that take more than four times as long as the average one of the queries that may
   * take long. Light ones then hardly wait for heavy ones, and the slowest heavy ones take about a sixth longer. Default false.
   */
  readonly lightFirst?: boolean;
  /**
   * Entries of the log that are not applied, by their index. It frees a cluster from a write that never ends: stop all nodes, and start them with
   * the same list. A warning names the entry.
   */
  readonly skipEntries?: readonly number[];
  /**
   * The program of the database's threads. Only a program that is bundled into one file has to say where it put that of
   * `@cluster/sql/worker`: without it, as with `null`, a long statement holds up the whole process.
   */
  readonly worker?: URL | null;
}

/** The open parts of the database while a node runs. */
interface Open {
  readonly lock: FolderLock;
  readonly writer: Thread<WriterCalls>;
  readonly reading: ReadDispatch;
}

const fileName = 'data.db';
const resultBytesDefault = 8 * 1024 * 1024;
const writeTimeDefaultMs = 5000;
/** A write that takes longer is named in a warning. */
const slowMs = 10_000;

/** The program of the threads; null where it is not beside this module, i.e. in a bundle and in sources. */
function defaultProgram(): URL | null {
  // A bundler that writes CommonJS may leave it out.
  const here = import.meta.url as string | undefined;
  if (here === undefined) return null;
  const program = new URL('./worker.js', here);
  return existsSync(program) ? program : null;
}

/** SQLite would let everybody read a new file, as far as the umask does. It gives its other files the same permissions. */
function makePrivateFile(path: string): void {
  closeSync(openSync(path, 'a', 0o600));
  // Only its owner may change that.
  if (statSync(path).uid === process.getuid?.()) chmodSync(path, 0o600);
}

/**
 * A SQL database that is the same on every node: `create({ database: sqlite({ dir: 'data/sql' }) })`. It needs no other set-up, and opens and
 * closes with its manager.
 */
export function sqlite(options: SqliteOptions): SqliteDatabase {
  return new SqliteDatabase(options);
}

/** The time and the seed for a statement that is accepted now. */
const currentMoment = (): Required<Pick<Write, 'atMs' | 'seed'>> => ({
  atMs: systemWallClock.nowMs(),
  seed: systemRandom.u32(),
});

/** Commands are parts of what a node has received, or read from its log. A thread would be sent the whole block. */
const withoutBlock = (bytes: Uint8Array): Uint8Array =>
  bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes);

/** A statement of a transaction, with its moment. */
const exact = (statement: Statement): Write =>
  savepointCommand(statement.sql) === null ? { ...statement, ...withExactValues(statement) } : statement;

/** The database that `sqlite()` makes. */
export class SqliteDatabase implements Database {
  readonly logDir: string;
  readonly #dir: string;
  readonly #resultBytesMax: number;
  readonly #lightFirst: boolean;
  readonly #program: URL | null;
  readonly #applying: ApplyOptions;
  readonly #snapshots: Snapshots;
  /** Null without a program for processes: then no write is tried. */
  readonly #dryRuns: DryRuns | null;
  #opening: Promise<Open> | null = null;
  #open: Open | null = null;
  /** The checksum for the next write; see {@link CopyMark}. */
  #mark: CopyMark | null = null;
  #writerCalls = 0;
  /** The statements of a transaction that are still applied in the writing thread. */
  #rehearsed: {
    readonly statements: readonly Statement[];
    readonly results: readonly StatementResult[];
  } | null = null;
  /** The rules of the commands that are written now; see {@link newestRules}. */
  #rules = 0;
  /** The highest that this copy has applied. */
  #appliedRules = 0;
  /** Commands that may share an entry are known by their blocks. To remember each of them would slow down the garbage collector. */
  readonly #sharableBlocks = new WeakSet<ArrayBufferLike>();
  readonly #sharable = new BlockCopier();
  #hasAppliedElsewhere: (index: number) => Promise<boolean> = () => Promise.resolve(false);
  readonly #disk: DiskSpace;
  #obstacle: ClusterError | null = null;
  readonly #listeners = new Set<(problem: string) => void>();

  /** @throws ClusterError `SQL_ARGUMENT_INVALID` */
  constructor(options: SqliteOptions) {
    calls.check('sqlite', { options }, options);
    const {
      dir,
      resultBytesMax = resultBytesDefault,
      writeTimeMaxMs: timeMaxMs = writeTimeDefaultMs,
      skipEntries = [],
      lightFirst = false,
      worker = defaultProgram(),
    } = options;
    this.#applying = { skipEntries, currentEntry: new SharedArrayBuffer(8) };
    this.#dir = dir;
    this.#disk = new DiskSpace(dir);
    this.logDir = join(dir, 'log');
    this.#resultBytesMax = resultBytesMax;
    this.#lightFirst = lightFirst;
    this.#program = worker;
    const path = join(dir, fileName);
    this.#dryRuns =
      worker && new DryRuns({ program: worker, path, timeMaxMs, read: (ask) => this.#read(ask) });
    this.#snapshots = new Snapshots({
      path,
      install: (path, index, done) =>
        this.#write('install', [path, index], (outcome) => {
          // The image may be that of another log.
          if (outcome.ok) this.#rules = this.#appliedRules = outcome.value.rules;
          done(outcome);
        }),
      copy: (path) => this.#read((thread, done) => thread.call('copy', [path], done)),
    });
  }

  /** @throws ClusterError `SQL_EMPTY`, `SQL_NOT_ALLOWED`, `SQL_PARAMETERS_UNNAMED` */
  classify(sql: string): { readonly readOnly: boolean } {
    return { readOnly: parseStatements(takeSettings(sql).sql).every(({ readOnly }) => readOnly) };
  }

  /**
   * Finds out that a write never ends, before it is in the log.
   * @throws ClusterError `SQL_WRITE_TOO_LONG`
   */
  admitWrite(sql: string, params: readonly SqlValue[] = [], caller?: string): Promise<void> | undefined {
    return this.#dryRuns?.admit(withExactValues({ sql: takeSettings(sql).sql, params }), caller);
  }

  /** @throws ClusterError `SQL_NODES_OUTDATED`, and those of {@link withExactValues} */
  encodeWrite(text: string, params: readonly SqlValue[] = []): Uint8Array {
    const { sql, settings } = takeSettings(text);
    const { sql: exactSql, params: values } = withExactValues({ sql, params });
    if (settings !== null && this.#rules < (settings.keysUnchecked === true ? 2 : 1)) throw outdated();
    const copy = this.#mark === null ? {} : { copy: this.#mark };
    this.#mark = null;
    const { atMs, seed } = currentMoment();
    const ruled = { rules: this.#rules, sql: exactSql, params: values, atMs, seed, ...copy };
    // Releases without packed writes would pass over them. They stop at the first command with rules, which is never packed.
    if (settings !== null || this.#appliedRules < packedRules)
      return encodeCommand({ ...ruled, ...(settings && { settings }) });
    if (!mayShareEntry(sql)) return packWrite(ruled);
    const command = packWrite(ruled, (bytes) => this.#sharable.copy(bytes));
    if (command.byteOffset === 0) this.#sharableBlocks.add(command.buffer);
    return command;
  }

  /** @throws ClusterError `SQL_REJECTED`, `SQL_RESULT_TOO_LARGE` */
  decodeResult(bytes: Uint8Array): StatementResult {
    return accepted(readResult(bytes));
  }

  readNow(sql: string, params: readonly SqlValue[] = []): QueryRows | Promise<QueryRows | null> | null {
    return this.#open?.reading.queryNow(withExactValues({ sql, params }), this.#resultBytesMax) ?? null;
  }

  async read(
    sql: string,
    params: readonly SqlValue[] = [],
    signal?: AbortSignal,
    caller?: string,
  ): Promise<QueryRows> {
    const query = withExactValues({ sql, params });
    const { reading } = await this.#ready();
    const result = await reading.queryNow(query, this.#resultBytesMax);
    return result ?? accepted(await reading.query(query, this.#resultBytesMax, caller, signal));
  }

  /**
   * Yields the rows of one query, however many there are, as they were on this node when the query began.
   * @param params as for `query`: values by place, or by name.
   * @param caller for whom it is: callers share the threads.
   * @throws ClusterError `SQL_REJECTED`
   */
  async *rows(sql: string, params?: SqlParams, caller?: string): AsyncGenerator<readonly SqlValue[]> {
    calls.check('rows', { sql });
    const query = withExactValues(withNumbers(sql, params));
    const { reading } = await this.#ready();
    yield* reading.rows(query, caller);
  }

  /** The columns that a statement returns, with their declared types; none for a statement that does not compile here. */
  async columnsOf(sql: string): Promise<readonly SqlColumn[]> {
    const { reading } = await this.#ready();
    return reading.columnsOf(sql);
  }

  load(): { readonly queueDepth: number; readonly utilization: number; readonly stuckMs: number } {
    const { writer, reading } = this.#open ?? {};
    const pending = writer?.pending ?? 0;
    return {
      queueDepth: Math.max(0, pending - 1) + (reading?.waiting ?? 0),
      utilization: Math.min(1, pending),
      stuckMs: reading?.stuckMs ?? 0,
    };
  }

  /** Calls the listener when this copy was found to differ from that of another node. */
  onProblem(listener: (problem: string) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  readonly rules: DatabaseRules = {
    newest: newestRules,
    current: () => this.#rules,
    raise: (rules) => {
      this.#rules = Math.max(this.#rules, rules);
    },
  };

  readonly sharing: WriteSharing = {
    mayShare: (command) => this.#sharableBlocks.has(command.buffer),
    join: packShared,
    split: splitResults,
  };

  readonly stateMachine: StateMachine = {
    restore: (done) =>
      this.#write('restore', [], (outcome) => {
        if (outcome.ok) this.#rules = this.#appliedRules = outcome.value.rules;
        done(outcome);
      }),
    apply: (batch, done) =>
      withApplyRetry<Applied>(
        {
          work: (tried) => this.#apply(batch, tried),
          mayPass: () => this.#open?.writer.hasFailed === false,
          hasSucceededElsewhere: () => this.#hasAppliedElsewhere(batch.lastIndex),
          onObstacle: (error) => this.#setObstacle(error),
        },
        (outcome) => {
          if (!outcome.ok) return done(outcome);
          this.#handleApplied(outcome.value);
          done({ ok: true, value: outcome.value.results });
        },
      ),
    images: {
      take: (done) => this.#snapshots.take(done),
      install: (meta, image, done) => this.#snapshots.install(meta, image, done),
    },
  };

  readonly transactions: DatabaseTransactions = {
    accept: (statement) =>
      savepointCommand(statement.sql) === null
        ? { ...withExactValues(statement), ...currentMoment() }
        : statement,
    rehearse: (statements, done) => void settle(this.#rehearse(statements), done),
    encode: (transaction) =>
      encodeCommand({
        rules: this.#rules,
        transaction:
          transaction.kind === 'finish'
            ? transaction
            : {
                ...transaction,
                statements: remainingChanges(transaction.statements).map(exact),
              },
      }),
    holder: () => this.#open?.writer.holder ?? null,
  };

  /** @returns a ClusterError `SQL_WRITES_WAIT` or `SQL_DISK_FULL` while writes would only wait, or fill the disk */
  obstacle(): ClusterError | null {
    return this.#obstacle ?? (this.#open !== null && this.#disk.isUsedUp ? diskFull(this.#dir) : null);
  }

  /** Called by the manager when it has started. */
  watchCopies(hasApplied: (index: number) => Promise<boolean>): void {
    this.#hasAppliedElsewhere = hasApplied;
  }

  /** Called by the manager when it has stopped. */
  async released(): Promise<void> {
    const opening = this.#opening;
    this.#opening = null;
    const open = await opening?.catch(() => null);
    if (open === undefined || open === null) return;
    this.#open = null;
    await Promise.all([this.#dryRuns?.close(), open.writer.close(), open.reading.close()]);
    await open.lock.release();
  }

  /** Goes on after the last call, if its statements come first in this one, and the writing thread has had no other call since. */
  async #rehearse(statements: readonly Statement[]): Promise<readonly StatementResult[]> {
    const last = this.#rehearsed;
    const isNext = last !== null && last.statements.every((statement, at) => statement === statements[at]);
    const earlier = isNext ? last.results : [];
    const further = statements.slice(earlier.length).map(exact);
    const answer = toPromise<Rehearsed>((done) =>
      this.#write('rehearse', [further, this.#rules, isNext], done),
    );
    const call = this.#writerCalls;
    const { results, isOpen } = await answer;
    const done = [...earlier, ...results.filter(({ ok }) => ok).map(accepted)];
    if (isOpen && call === this.#writerCalls)
      this.#rehearsed = { statements: statements.slice(0, done.length), results: done };
    for (const result of results) accepted(result);
    return done;
  }

  #handleApplied({ differsIn, mark, rules }: Applied): void {
    this.#open?.reading.applied();
    this.#mark = mark ?? this.#mark;
    this.rules.raise(rules);
    this.#appliedRules = rules;
    if (differsIn === null) return;
    const problem = `the data here and on another node differ since entry ${differsIn * 1024} of the log, or before`;
    for (const listener of this.#listeners) listener(problem);
  }

  #setObstacle(cause: ClusterError | null): void {
    const isNew = this.#obstacle === null;
    this.#obstacle = cause && waiting(cause, this.#currentEntry);
    if (isNew && this.#obstacle !== null)
      process.emitWarning(`${this.#obstacle.message} ${this.#obstacle.advice}`, { code: 'SQL_WRITES_WAIT' });
  }

  get #currentEntry(): number {
    return new Float64Array(this.#applying.currentEntry)[0] ?? 0;
  }

  #apply(batch: Batch, done: Done<Applied>): void {
    const slow = setTimeout(() => this.#warnOfSlowWrite(), slowMs).unref();
    const entries = batch.entries.map((entry) => ({ ...entry, command: withoutBlock(entry.command) }));
    this.#write('apply', [{ ...batch, entries }], (outcome) => {
      clearTimeout(slow);
      done(outcome);
    });
  }

  #warnOfSlowWrite(): void {
    const entry = this.#currentEntry;
    process.emitWarning(
      `The write in entry ${entry} of the log of ${this.#dir} has run for ${slowMs / 1000} s, and others wait for it. If it never ends, stop all nodes, and start them with \`skipEntries: [${entry}]\`.`,
      { code: 'SQL_WRITE_TOO_LONG' },
    );
  }

  #ready(): Promise<Open> {
    this.#opening ??= this.#openFiles().then(
      (open) => (this.#open = open),
      (error: unknown) => {
        // The next call tries again.
        this.#opening = null;
        throw error;
      },
    );
    return this.#opening;
  }

  async #openFiles(): Promise<Open> {
    const lock = await lockFolder(this.#dir, { name: 'sql', owner: `process ${process.pid}` });
    const path = join(this.#dir, fileName);
    let writer: Thread<WriterCalls> | undefined;
    try {
      makePrivateFile(path);
      removeSnapshotFiles(path);
      const writing = new Thread<WriterCalls>(
        startThread(this.#program, { purpose: 'write', path, applying: this.#applying }),
      );
      writer = writing;
      // Two threads that make a new file together get in each other's way.
      await toPromise<void>((done) => writing.call('start', [], done));
      return { lock, writer, reading: new ReadDispatch(this.#program, path, this.#lightFirst) };
    } catch (error) {
      await writer?.close();
      await lock.release();
      throw ClusterError.is(error) ? error : failed(describeError(error));
    }
  }

  #write<Name extends keyof WriterCalls>(
    name: Name,
    args: Parameters<WriterCalls[Name]>,
    done: Done<ReturnType<WriterCalls[Name]>>,
  ): void {
    this.#writerCalls++;
    this.#rehearsed = null;
    const open = this.#open;
    if (open !== null) return open.writer.call(name, args as never, done as never);
    const answer = async (): Promise<ReturnType<WriterCalls[Name]>> => {
      const { writer } = await this.#ready();
      return toPromise((settled) => writer.call(name, args as never, settled as never));
    };
    void settle(answer(), done);
  }

  async #read<T>(ask: (thread: ReaderThread, done: Done<T>) => void): Promise<T> {
    const { reading } = await this.#ready();
    return reading.run(ask);
  }
}
