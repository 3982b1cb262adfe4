/** The manager's `Database` port on SQLite, with one writer thread and a pool of readers. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { BlockCopier, type ClusterError, type Done, toPromise } from '@cluster/core';
import type {
  Database,
  DatabaseLoad,
  DatabaseRules,
  DatabaseTransactions,
  QueryRows,
  ReplicaChecksums,
  SqlParams,
  SqlValue,
  StateImages,
  StateMachine,
  Statement,
  StatementResult,
  WriteAdmission,
  WriteSharing,
} from '@cluster/transactions';
import {
  type DatabaseHost,
  type LockOutcome,
  withCapturedParams,
  withNumbers,
} from '@cluster/transactions/database';
import { calls } from '../arguments.ts';
import { introducedIn } from '../command-version.ts';
import { encodeCommand, type Write } from '../commands.ts';
import { sqliteDefaults } from '../defaults.ts';
import { accepted, diskFull, waiting } from '../errors.ts';
import { mayShareEntry, packShared, packWrite, readResult, splitResults } from '../packed.ts';
import type { SqlColumn } from '../results.ts';
import {
  initialCounters,
  packOutcome,
  readScript,
  type Script,
  scriptKind,
  settingsOf,
  writeScriptSql,
} from '../script.ts';
import { hasSecureSeed } from '../seed.ts';
import { type Settings, takeSettings } from '../settings.ts';
import { checkClockIndexes } from '../clock-indexes.ts';
import { checkCount, checkDeferredKeys, parseStatements } from '../statements.ts';
import { withExactValues } from '../values.ts';
import { ActiveVersion } from './active-version.ts';
import type { Batch } from './apply/batch-parts.ts';
import { BlockChecksums, endOfBlock } from './integrity/block-checksums.ts';
import { serveGateways } from './clients/gateway-service.ts';
import { ShellService } from './shell/shell-service.ts';
import { savepointStatement } from './sqlite/control-statements.ts';
import { DiskPause } from './apply/disk-pause.ts';
import { DiskSpace } from './apply/disk-space.ts';
import type { Applied, ApplyOptions } from './apply/worker/engine.ts';
import { inCurrentWording } from './legacy/error-wording.ts';
import { LocalReplica, localReplicas, timeAndSeed } from './transactions/local-replica.ts';
import { suggestsCorruption } from './sqlite/node-failures.ts';
import type { Rehearsed } from './transactions/worker/rehearsal.ts';
import { remainingChanges } from './transactions/savepoints.ts';
import { Snapshots } from './snapshots/snapshots.ts';
import type { WriterCalls } from './threads/messages.ts';
import { withApplyRetry } from './apply/apply-retry.ts';
import type { ReaderThread } from './reads/read-pool.ts';
import { type Open, ReplicaFiles } from './files/replica-files.ts';
import { settle } from './threads/settle.ts';
import type { ShortResult } from './reads/short-reads.ts';
import { type DryRunCall, DryRuns } from './admission/dry-runs.ts';
import { LongWork } from './apply/long-work.ts';
import { isVacuum, vacuumSettings, vacuumSql } from './apply/vacuum.ts';
import { checkVacuumSpace } from './apply/vacuum-space.ts';

/** The data directory and the limits of a database. */
export interface SqliteOptions {
  /** The data directory, which is created if it is missing. Each database of each node needs its own. */
  readonly dir: string;
  /** Maximum size of a result of `query` and `read`, in bytes. Default 8 MiB. `rows()` has no limit. */
  readonly resultBytesMax?: number;
  /**
   * Time limit of the dry run for a write that may never end, such as a recursive CTE or a join without a condition, in milliseconds. A database
   * larger than 50 MB gets proportionally more, a transaction that changes the schema 12 times as much, and `migrate()` has no limit. Default 5000.
   */
  readonly writeTimeMaxMs?: number;
  /**
   * Reserves a child process for light queries. A query is heavy if it takes more than four times the average of the long-running ones. Light queries
   * then rarely wait, and the slowest heavy ones take about a sixth longer. Default false.
   */
  readonly lightFirst?: boolean;
  /**
   * Rate at which the background scrub verifies the page checksums of the database, in bytes per second. 0 turns it off; pages are then still verified at
   * startup, at checkpoints and for snapshots. Default 4 MiB.
   */
  readonly scrubBytesPerSecond?: number;
  /**
   * Indexes of Raft log entries that are not applied. Use it to recover from a write that never ends: stop all nodes, and start them with the same
   * list. A warning names the entry.
   */
  readonly skipEntries?: readonly number[];
  /**
   * The script of the database's worker threads. A bundled program must pass the URL of its build of `@cluster/sql/worker`. Without it, as with
   * `null`, statements run on the main thread, and a long one blocks the event loop.
   */
  readonly worker?: URL | null;
}

const fileName = 'data.db';
/** A transaction that executes statements keeps the database lock for so many times the limit of its dry runs. */
const lockFactor = 10;
/** Statements that older command versions reject in some cases, or give weak random numbers. */
const needsNewestRules =
  /\b(?:alter\s+table|virtual\s+table|deferred|last_insert_rowid|random|randomblob|utc)\b/i;

/** The worker script; null if it is not beside this module, i.e. in a bundle and in sources. */
function defaultProgram(): URL | null {
  // A bundler that writes CommonJS may leave it out.
  const here = import.meta.url as string | undefined;
  if (here === undefined) return null;
  const program = new URL('./worker.js', here);
  return existsSync(program) ? program : null;
}

/**
 * A replicated SQLite database: `create({ database: sqlite({ dir: 'data/sql' }) })`. It opens and closes with its manager.
 */
export function sqlite(options: SqliteOptions): SqliteDatabase {
  return new SqliteDatabase(options);
}

/**
 * Commands are views into a larger buffer that the node has received or read from its log. Posting one to a thread would copy the
 * whole buffer.
 */
const withOwnBuffer = (bytes: Uint8Array): Uint8Array =>
  bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes);

/** A statement of a transaction, with its time and seed. */
const exact = (statement: Statement): Write =>
  savepointStatement(statement.sql) === null ? { ...statement, ...withExactValues(statement) } : statement;

/** The statements of a two-phase commit transaction, for a dry run. */
const scriptOf = (statements: readonly Write[]): Script => ({
  steps: statements.map((statement) => savepointStatement(statement.sql) ?? { kind: 'sql', ...statement }),
  counters: initialCounters,
  foreignKeys: 'on',
});

/** A SQL string with its settings, for a dry run. */
function scriptOfString(text: string, params: readonly SqlValue[]): Script {
  const { sql, settings } = takeSettings(text);
  const step = { kind: 'sql', ...withExactValues({ sql, params }) } as const;
  const rename = { kind: 'pragma', name: 'legacy_alter_table', value: 1 } as const;
  const foreignKeys = settings?.keysAtEnd === true ? 'off' : 'on';
  return {
    steps: settings?.plainRename === true ? [rename, step] : [step],
    counters: initialCounters,
    foreignKeys,
  };
}

/** The database that `sqlite()` creates. */
export class SqliteDatabase implements Database {
  readonly logDir: string;
  /** The files whose size the metrics report. */
  readonly monitoredFiles: readonly string[];
  readonly #dir: string;
  readonly #resultBytesMax: number;
  readonly #program: URL | null;
  readonly #applying: ApplyOptions;
  readonly #snapshots: Snapshots;
  /** Null without a script for child processes: then writes get no dry run. */
  readonly #dryRuns: DryRuns | null;
  readonly #local: LocalReplica;
  readonly #longWork: LongWork;
  readonly #files: ReplicaFiles;
  readonly #checksums: BlockChecksums;
  #writerCalls = 0;
  /** Calls to the writer thread that wait while a dry run has the write lock of the file; null: none has. */
  #pausedCalls: (() => void)[] | null = null;
  #lastPause: Promise<unknown> = Promise.resolve();
  #schemaEpoch = 0;
  /** Statements of two-phase commit transactions whose run time was checked. */
  readonly #admitted = new WeakSet<Statement>();
  /** Errors of statements that have rolled back their transaction. */
  readonly #rollbacks = new WeakSet<object>();
  /** The statements of a transaction that are still applied in the writer thread. */
  #rehearsed: {
    readonly statements: readonly Statement[];
    readonly results: readonly StatementResult[];
  } | null = null;
  readonly #version = new ActiveVersion();
  /**
   * Commands that may share an entry are recognised by their backing buffers. Tracking each command would slow down the garbage
   * collector.
   */
  readonly #sharableBuffers = new WeakSet<ArrayBufferLike>();
  readonly #sharable = new BlockCopier();
  #hasAppliedElsewhere: (index: number) => Promise<boolean> = () => Promise.resolve(false);
  readonly #disk: DiskSpace;
  readonly #pause: DiskPause;
  #obstacle: ClusterError | null = null;
  /** Of the batch that was applied last. */
  #lockOutcomes: readonly LockOutcome[] = [];

  /** @throws ClusterError `SQL_ARGUMENT_INVALID` */
  constructor(options: SqliteOptions) {
    calls.check('sqlite', { options }, options);
    const {
      dir,
      resultBytesMax = sqliteDefaults.resultBytesMax,
      writeTimeMaxMs: timeMaxMs = sqliteDefaults.writeTimeMaxMs,
      skipEntries = [],
      lightFirst = sqliteDefaults.lightFirst,
      scrubBytesPerSecond = sqliteDefaults.scrubBytesPerSecond,
      worker = defaultProgram(),
    } = options;
    this.#applying = { skipEntries, currentEntry: new SharedArrayBuffer(8) };
    this.#dir = dir;
    this.#disk = new DiskSpace(dir);
    this.#pause = new DiskPause(dir);
    this.logDir = join(dir, 'log');
    this.#resultBytesMax = resultBytesMax;
    this.#program = worker;
    const path = join(dir, fileName);
    this.monitoredFiles = [path, `${path}-wal`];
    this.#files = new ReplicaFiles({
      path,
      program: worker,
      applying: this.#applying,
      lightFirst,
      scrubBytesPerSecond,
      onClosing: () => this.#local.closed(),
    });
    this.#checksums = new BlockChecksums(this.#files);
    this.#dryRuns =
      worker &&
      new DryRuns({
        program: worker,
        path,
        timeMaxMs,
        read: (ask) => this.#read(ask),
        exclusively: (work) => this.#exclusively(work),
      });
    this.#longWork = new LongWork({
      dir,
      currentEntry: this.#applying.currentEntry,
      apply: (batch, mayDefer, done) => this.#write(mayDefer ? 'applyOrDefer' : 'apply', [batch], done),
      transactionMaxMs: () => lockFactor * (this.#dryRuns?.migrationMaxMs ?? Infinity),
    });
    this.#local = new LocalReplica({
      longWork: this.#longWork,
      resultBytesMax,
      // A late call of a transaction must not open the files again.
      callWriter: (name, args, done) =>
        this.#open === null
          ? done({ ok: false, error: this.#files.unavailable })
          : this.#write(name, args, done),
      reads: () =>
        this.#open === null ? Promise.reject(this.#files.unavailable) : Promise.resolve(this.#open.reading),
      dryRuns: this.#dryRuns,
      supportsScripts: () => this.#open !== null && this.#version.supports('scripts'),
      rules: () => this.#version.current,
      lockHolder: () => this.#open?.writer.holder?.id ?? null,
    });
    localReplicas.set(this, this.#local);
    this.#snapshots = new Snapshots({
      path,
      files: this.#files,
      pause: this.#pause,
      replace: (index) => this.#replace(index),
    });
  }

  /** @throws ClusterError `SQL_EMPTY`, `SQL_NOT_ALLOWED`, `SQL_PARAMETERS_UNNAMED` */
  classify(sql: string): { readonly readOnly: boolean } {
    const script = scriptKind(sql);
    if (script !== null) return { readOnly: script === 'read' };
    if (isVacuum(sql)) return { readOnly: false };
    return { readOnly: parseStatements(takeSettings(sql).sql).every(({ readOnly }) => readOnly) };
  }

  /**
   * Detects a write that never ends, before it is in the Raft log.
   * @throws ClusterError `SQL_WRITE_TOO_LONG`
   */
  admitWrite(
    sql: string,
    params: readonly SqlValue[] = [],
    caller?: string,
    admission?: WriteAdmission,
  ): Promise<void> | undefined {
    // A corrupt replica cannot tell whether the write ends.
    const { error } = this.#files.corruption;
    if (error !== null) return Promise.reject(error);
    const call = { caller, admission };
    if (scriptKind(sql) !== null) return this.#admitScript(readScript(params), call);
    if (isVacuum(sql)) return this.#versionAgreed().then(() => this.#checkVacuumSpace());
    const admit = (): Promise<void> | undefined => this.#dryRuns?.admit(scriptOfString(sql, params), call);
    return !this.#version.isNewest && needsNewestRules.test(sql)
      ? this.#versionAgreed().then(admit)
      : admit();
  }

  /** @throws ClusterError `SQL_NODES_OUTDATED`, `SQL_NOT_ALLOWED`, and those of {@link withExactValues} */
  encodeWrite(text: string, params: readonly SqlValue[] = []): Uint8Array {
    return this.#encodeWrite(text, params);
  }

  /** @throws ClusterError `SQL_NODES_OUTDATED` while a node of an older release would ignore the key, and those of `encodeWrite` */
  async encodeIdempotentWrite(text: string, params: readonly SqlValue[], key: string): Promise<Uint8Array> {
    await this.#versionAgreed();
    this.#version.require('idempotencyKeys');
    return this.#encodeWrite(text, params, key);
  }

  #encodeWrite(text: string, params: readonly SqlValue[], key?: string): Uint8Array {
    if (scriptKind(text) !== null) {
      this.#version.require('scripts');
      return this.#encode({ sql: writeScriptSql, params }, settingsOf(readScript(params)), true, key);
    }
    if (isVacuum(text)) {
      this.#version.require('vacuum');
      checkCount([], params);
      return this.#encode({ sql: vacuumSql, params }, vacuumSettings, false, key);
    }
    const { sql, settings } = takeSettings(text);
    const statement = withExactValues({ sql, params });
    checkClockIndexes(parseStatements(sql));
    if (!this.#version.supports('deferredKeys')) checkDeferredKeys(parseStatements(sql));
    if (settings !== null)
      this.#version.require(settings.keysUnchecked === true ? 'uncheckedKeys' : 'settings');
    return this.#encode(statement, settings, mayShareEntry(sql), key);
  }

  /** @throws ClusterError `SQL_REJECTED`, `SQL_RESULT_TOO_LARGE` */
  decodeResult(bytes: Uint8Array): StatementResult {
    return accepted(inCurrentWording(readResult(bytes)));
  }

  readNow(sql: string, params: readonly SqlValue[] = []): QueryRows | Promise<QueryRows | null> | null {
    const reading = this.#open?.reading;
    if (reading === undefined) return null;
    if (scriptKind(sql) === null)
      return reading.queryNow(withExactValues({ sql, params }), this.#resultBytesMax);
    const { steps, counters } = readScript(params);
    const [step, ...others] = steps;
    if (step?.kind !== 'sql' || others.length > 0) return null;
    const outcome = (result: ShortResult): QueryRows | null =>
      result && packOutcome({ status: 'done', results: [{ ok: true, ...result }], counters });
    const result = reading.queryNow(step, this.#resultBytesMax, true);
    return result instanceof Promise ? result.then(outcome) : outcome(result);
  }

  async read(
    sql: string,
    params: readonly SqlValue[] = [],
    signal?: AbortSignal,
    caller?: string,
  ): Promise<QueryRows> {
    const isScript = scriptKind(sql) !== null;
    const query = isScript ? { sql, params } : withExactValues({ sql, params });
    // Clients send an empty script to ask whether the cluster supports scripts.
    if (isScript && readScript(params).steps.length === 0) this.#version.require('scripts');
    const { reading } = await this.#files.ready();
    const result = isScript ? null : await reading.queryNow(query, this.#resultBytesMax);
    return result ?? accepted(await reading.query(query, this.#resultBytesMax, caller, signal));
  }

  /**
   * Yields the rows of one query, however many there are, as they were on this node when the query began.
   * @param params positional or named, as for `query`.
   * @param caller who reads, for fair scheduling.
   * @throws ClusterError `SQL_REJECTED`
   */
  rows(sql: string, params?: SqlParams, caller?: string): AsyncGenerator<readonly SqlValue[]> {
    return this.#rows(sql, withCapturedParams({ params }).params, caller);
  }

  async *#rows(sql: string, params?: SqlParams, caller?: string): AsyncGenerator<readonly SqlValue[]> {
    calls.check('rows', { sql });
    const query = withExactValues(withNumbers(sql, params));
    const { reading } = await this.#files.ready();
    yield* reading.rows(query, caller);
  }

  /** The columns that a statement returns, with their declared types; none for a statement that does not compile here. */
  async columnsOf(sql: string): Promise<readonly SqlColumn[]> {
    const { reading } = await this.#files.ready();
    return reading.describe(sql).catch(() => []);
  }

  load(): DatabaseLoad & { readonly stuckMs: number } {
    const { writer, reading } = this.#open ?? {};
    const { applying, hasLongTransaction } = this.#longWork;
    const pending = writer?.pending ?? 0;
    return {
      queueDepth: Math.max(0, pending - 1) + (reading?.waiting ?? 0),
      utilization: Math.min(1, pending),
      stuckMs: reading?.stuckMs ?? 0,
      // While the entry cannot be applied, the attempts are no progress.
      ...(applying !== undefined && this.#obstacle === null && this.#pause.error === null && { applying }),
      ...(hasLongTransaction && { hasLongTransaction }),
    };
  }

  /** The last Raft log entry whose changes a read sees; null while the database is closed or locked. */
  visibleIndex(): number | null {
    return this.#open?.reading.position()?.appliedIndex ?? null;
  }

  /** Calls the listener when this replica has diverged from another. */
  onProblem(listener: (problem: string) => void): () => void {
    return this.#checksums.onMismatch((block) =>
      listener(`this replica and another have diverged, at or before Raft log entry ${endOfBlock(block)}`),
    );
  }

  /** Lets the manager find out by majority vote which replica has diverged. */
  get checksums(): ReplicaChecksums {
    return this.#checksums;
  }

  /** The progress of the background scrub; see `scrubBytesPerSecond`. */
  scrubStatus(): { readonly pagesVerified: number; readonly lastScrubAtMs: number | null } {
    return { ...this.#files.counters };
  }

  readonly rules: DatabaseRules = this.#version.port;

  readonly sharing: WriteSharing = {
    mayShare: (command) => this.#sharableBuffers.has(command.buffer),
    join: packShared,
    split: splitResults,
  };

  readonly stateMachine: StateMachine = {
    restore: (done) =>
      this.#write('restore', [], (outcome) => {
        if (!outcome.ok) return done(outcome);
        const { comparison, ...restored } = outcome.value;
        this.#version.restored(restored.rules);
        this.#checksums.engine.comparison = comparison;
        this.#dryRuns?.removeCopies();
        done({ ok: true, value: restored });
      }),
    apply: (batch, done) =>
      withApplyRetry<Applied>(
        {
          work: (tried) => this.#apply(batch, tried),
          mayPass: () => this.#open?.writer.hasFailed === false,
          isShortage: (error) => this.#pause.report(error),
          hasSucceededElsewhere: () => this.#hasAppliedElsewhere(batch.lastIndex),
          onObstacle: (error) => this.#setObstacle(error),
        },
        (outcome) => {
          // Another replica has applied these entries.
          if (!outcome.ok && this.#open !== null && suggestsCorruption(outcome.error))
            this.#files.corruption.report('SQLite finds it malformed');
          if (!outcome.ok) return done(outcome);
          this.#handleApplied(outcome.value);
          done({ ok: true, value: outcome.value.results });
        },
      ),
    images: this.#images(),
    onCorruption: (listener) => this.#files.corruption.listen(listener),
  };

  readonly transactions: DatabaseTransactions = {
    accept: (statement) => {
      if (savepointStatement(statement.sql) !== null) return statement;
      checkClockIndexes(parseStatements(statement.sql));
      return { ...withExactValues(statement), ...timeAndSeed(this.#version.current) };
    },
    rehearse: (statements, done) => void settle(this.#rehearse(statements), done),
    isRollback: (error) => this.#rollbacks.has(error),
    encode: (transaction) =>
      encodeCommand({
        // Installing a snapshot may have lowered the version since the statements were accepted.
        rules:
          transaction.kind === 'prepare' && transaction.statements.some(hasSecureSeed)
            ? Math.max(this.#version.current, introducedIn.secureSeeds)
            : this.#version.current,
        transaction:
          transaction.kind === 'finish'
            ? transaction
            : {
                ...transaction,
                statements: remainingChanges(transaction.statements).map(exact),
              },
      }),
    holder: () => this.#open?.writer.holder ?? null,
    lockOutcomes: () => this.#lockOutcomes,
  };

  /** @returns a ClusterError `SQL_WRITES_WAIT` or `SQL_DISK_FULL` while writes would block, or fill the disk */
  obstacle(): ClusterError | null {
    const { error } = this.#pause;
    const isUsedUp = this.#open !== null && this.#disk.isUsedUp;
    this.#pause.reportUsedUp(isUsedUp);
    const isFull = error?.code === 'DISK_FULL' || isUsedUp;
    return this.#obstacle ?? (isFull ? diskFull(this.#dir) : error);
  }

  /** Calls the listener when this replica pauses or rejects writes for lack of disk space or file descriptors, and with null when it resumes. */
  onDiskProblem(listener: (error: ClusterError | null, isPaused?: boolean) => void): () => void {
    return this.#pause.listen(listener);
  }

  /** Called by the manager when it is created. */
  attach(host: DatabaseHost): void {
    this.#local.host = host;
    serveGateways(host, this.#disk);
  }

  /** Called by the manager for `cluster sql`. */
  serveConnection(request: Uint8Array, client: string | null): Promise<Uint8Array> {
    return ShellService.of(this.#local.host).respond(request, client);
  }

  /** Called by the manager when it has started. */
  watchCopies(hasApplied: (index: number) => Promise<boolean>): void {
    this.#hasAppliedElsewhere = hasApplied;
  }

  /** Called by the manager when it has stopped. */
  async released(): Promise<void> {
    this.#checksums.clear();
    if (this.#files.isLocked) await Promise.all([this.#dryRuns?.close(), this.#files.release()]);
  }

  #images(): StateImages {
    const flush = (done: Done<void>): void => this.#callWriter('flush', [], done);
    const mayFlush = (): boolean => this.#version.hasApplied('compactionWithoutSnapshot');
    return {
      take: (done) => this.#snapshots.take(done),
      install: (meta, image, done) => this.#snapshots.install(meta, image, done),
      get flush() {
        return mayFlush() ? flush : undefined;
      },
    };
  }

  get #open(): Open | null {
    return this.#files.open;
  }

  /** Switches to the snapshot that has been received. */
  async #replace(index: number): Promise<void> {
    // A dry run has the write lock of the old file.
    while (this.#pausedCalls !== null) await this.#lastPause;
    this.#checksums.clear();
    await this.#files.replace();
    // The snapshot may come from a different cluster.
    this.#dryRuns?.schemaChanged();
    const { comparison, rules } = await toPromise<ReturnType<WriterCalls['installed']>>((done) =>
      this.#write('installed', [index], done),
    );
    this.#checksums.engine.comparison = comparison;
    this.#local.applied(['write']);
    this.#version.restored(rules);
  }

  #encode(statement: Statement, settings: Settings | null, mayShare: boolean, key?: string): Uint8Array {
    const mark = this.#checksums.takeMark();
    const copy = mark === null ? {} : { copy: mark };
    const { atMs, seed } = timeAndSeed(this.#version.current);
    const ruled = {
      rules: this.#version.current,
      sql: statement.sql,
      params: statement.params,
      atMs,
      seed,
      ...copy,
    };
    // Releases without packed writes would skip them. They stop at the first versioned command, which is never packed.
    if (settings !== null || key !== undefined || !this.#version.hasApplied('packedWrites'))
      return encodeCommand({
        ...ruled,
        ...(settings && { settings }),
        ...(key !== undefined && { idempotencyKey: key }),
      });
    if (!mayShare) return packWrite(ruled);
    const command = packWrite(ruled, (bytes) => this.#sharable.copy(bytes));
    if (command.byteOffset === 0) this.#sharableBuffers.add(command.buffer);
    return command;
  }

  #admitScript(script: Script, call: DryRunCall): Promise<void> | undefined {
    const { precondition } = script;
    if (precondition !== undefined && this.#local.hasSealed(precondition.id)) return undefined;
    return this.#dryRuns?.admit(script, call);
  }

  #checkVacuumSpace(): Promise<void> {
    const usedBytes = this.#open?.reading.position()?.usedBytes ?? 0;
    return checkVacuumSpace({ usedBytes, freeBytes: this.#disk.freeBytes }, this.#local.host?.channel);
  }

  #versionAgreed(): Promise<void> {
    return this.#program === null ? Promise.resolve() : this.#version.agreed();
  }

  /** Continues the last call, if this one begins with its statements and the writer thread has had no other call since. */
  async #rehearse(statements: readonly Statement[]): Promise<readonly StatementResult[]> {
    const last = this.#rehearsed;
    const isNext = last !== null && last.statements.every((statement, at) => statement === statements[at]);
    const earlier = isNext ? last.results : [];
    const further = statements.slice(earlier.length).map(exact);
    const newest = statements.at(-1);
    const isAdmitted = this.#dryRuns === null || newest === undefined || this.#admitted.has(newest);
    const answer = toPromise<Rehearsed>((done) =>
      this.#write('rehearse', [further, this.#version.current, isNext, isAdmitted], done),
    );
    const call = this.#writerCalls;
    const { results, isOpen, isRolledBack } = await answer;
    const done = [...earlier, ...results.filter(({ ok }) => ok).map(accepted)];
    if (isOpen && call === this.#writerCalls)
      this.#rehearsed = { statements: statements.slice(0, done.length), results: done };
    if (newest !== undefined) this.#admitted.add(newest);
    if (newest !== undefined && results.some((result) => !result.ok && result.mayBeLong === true)) {
      await this.#dryRuns?.runLast(
        scriptOf([...remainingChanges(statements.slice(0, -1)), newest].map(exact)),
      );
      return this.#rehearse(statements);
    }
    try {
      for (const result of results) accepted(result);
    } catch (error) {
      if (isRolledBack) this.#rollbacks.add(error as ClusterError);
      throw error;
    }
    return done;
  }

  #exclusively(work: () => Promise<void>): Promise<void> {
    const run = async (): Promise<void> => {
      const suspended = toPromise<void>((done) => this.#write('suspend', [], done));
      const paused: (() => void)[] = (this.#pausedCalls = []);
      try {
        await suspended;
        await work();
      } finally {
        this.#pausedCalls = null;
        for (const call of paused) call();
      }
    };
    const pause = this.#lastPause.then(run);
    this.#lastPause = pause.catch(() => undefined);
    return pause;
  }

  #handleApplied(applied: Applied): void {
    const { rules, schemaEpoch } = applied;
    this.#open?.reading.applied();
    if (schemaEpoch !== this.#schemaEpoch) this.#dryRuns?.schemaChanged();
    this.#schemaEpoch = schemaEpoch;
    this.#version.applied(rules);
    this.#lockOutcomes = applied.lockOutcomes;
    this.#local.applied(applied.lockOutcomes);
    this.#checksums.applied(applied);
  }

  #setObstacle(cause: ClusterError | null): void {
    const isNew = this.#obstacle === null;
    this.#obstacle = cause && waiting(cause, this.#longWork.currentEntry);
    if (isNew && this.#obstacle !== null)
      process.emitWarning(`${this.#obstacle.message} ${this.#obstacle.advice}`, { code: 'SQL_WRITES_WAIT' });
  }

  #apply(batch: Batch, done: Done<Applied>): void {
    const entries = batch.entries.map((entry) => ({ ...entry, command: withOwnBuffer(entry.command) }));
    this.#longWork.apply({ ...batch, entries }, done);
  }

  #write<Name extends keyof WriterCalls>(
    name: Name,
    args: Parameters<WriterCalls[Name]>,
    done: Done<ReturnType<WriterCalls[Name]>>,
  ): void {
    this.#writerCalls++;
    this.#rehearsed = null;
    if (this.#pausedCalls === null) this.#callWriter(name, args, done);
    else this.#pausedCalls.push(() => this.#callWriter(name, args, done));
  }

  #callWriter<Name extends keyof WriterCalls>(
    name: Name,
    args: Parameters<WriterCalls[Name]>,
    done: Done<ReturnType<WriterCalls[Name]>>,
  ): void {
    const open = this.#open;
    if (open !== null) return open.writer.call(name, args as never, done as never);
    const answer = async (): Promise<ReturnType<WriterCalls[Name]>> => {
      const { writer } = await this.#files.ready();
      return toPromise((settled) => writer.call(name, args as never, settled as never));
    };
    void settle(answer(), done);
  }

  async #read<T>(ask: (thread: ReaderThread, done: Done<T>) => void): Promise<T> {
    const { reading } = await this.#files.ready();
    return reading.run(ask);
  }
}
