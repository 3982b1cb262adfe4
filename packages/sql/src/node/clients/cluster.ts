/** How all SQL connections of one manager reach the cluster: scripts, the local replica and the write queue. */
import { type Clients, type Clock, ClusterError, complete, toPromise } from '@cluster/core';
import { systemClock } from '@cluster/core/node';
import {
  type QueryResult,
  type QueryRows,
  type SqlParams,
  type SqlValue,
  type Transaction,
  type TransactionManager,
  transactionsError,
} from '@cluster/transactions';
import { turnOf, type WriteGrant, WriteQueue } from '@cluster/transactions/database';
import { mayShareEntry } from '../../packed.ts';
import { noRows, type SqlColumn } from '../../results.ts';
import {
  packScript,
  readOutcome,
  type Script,
  type ScriptOutcome,
  scriptKind,
  type SqlStep,
  scriptSql,
} from '../../script.ts';
import { ScriptSupport } from '../legacy/script-support.ts';
import { type LocalReplica, localReplicas } from '../transactions/local-replica.ts';
import { whenUpToDate } from '../import/migrate.ts';
import { Gateway } from './gateway.ts';

/** Which writes a read sees; see `QueryOptions.consistency` of the manager. */
export type ReadConsistency = 'linearizable' | 'read-your-writes' | 'stale';

/** What the SQL clients need of a `ClusterNetworkManager`. */
export interface SqlCluster {
  readonly nodeId?: string;
  query(
    sql: string,
    options?: {
      readonly params?: SqlParams;
      readonly consistency?: ReadConsistency;
      readonly timeoutMs?: number;
    },
  ): Promise<QueryResult>;
  /** A linearizable read on this node's replica. Without it, transactions run at another node, or use two-phase commit. */
  read?(sql: string): Promise<QueryRows>;
  /** Without it, cursors have the size limit of a query. */
  rows?(sql: string, options?: { readonly params?: SqlParams }): AsyncIterable<readonly SqlValue[]>;
  readonly transactions: Pick<TransactionManager, 'begin'>;
  /** The permissions of named clients. */
  readonly clients?: Clients | undefined;
  /** Runs work that counts against a client's fair share. */
  forClient?<T>(name: string, work: () => Promise<T>): Promise<T>;
  /** Carries requests between the SQL servers of different nodes. Without it, a transaction continues only at its own node. */
  readonly sqlStreams?: {
    serve(handler: (request: Uint8Array) => Promise<Uint8Array>): void;
    forward(nodeId: string, request: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
  };
  /** The database of this node. */
  readonly database?: unknown;
}

/** The database lock. It is held by a transaction of the manager that has no statements, so the leader releases it if this node dies. */
interface Lock {
  readonly id: string;
  readonly transaction: Transaction;
}

export type LockGrant = WriteGrant<Lock>;

const lockWaitMaxMs = 30_000;
const lockAttemptMs = 10_000;
const replicaCheckedMs = 1000;

const accesses = new WeakMap<SqlCluster, ClusterAccess>();

/** The state that all SQL connections of one manager share. */
export class ClusterAccess {
  readonly cluster: SqlCluster;
  readonly clock: Clock;
  readonly #local: LocalReplica | undefined;
  readonly #scripts: ScriptSupport;
  readonly #queue: WriteQueue<Lock>;
  readonly #commits = new Set<Promise<unknown>>();
  #lastLock: string | null = null;
  #replicaSeenMs = -Infinity;

  /** @param clock counts only in the first call for a cluster. */
  static of(cluster: SqlCluster, clock: Clock = systemClock): ClusterAccess {
    let access = accesses.get(cluster);
    if (access === undefined) accesses.set(cluster, (access = new ClusterAccess(cluster, clock)));
    return access;
  }

  private constructor(cluster: SqlCluster, clock: Clock) {
    this.cluster = cluster;
    this.clock = clock;
    this.#local = localReplicas.get(cluster.database as object);
    this.#scripts = new ScriptSupport(cluster, this.#local, clock);
    this.#queue = new WriteQueue({
      nodeId: cluster.nodeId ?? '',
      clock,
      tracer: this.#local?.host?.tracer,
      waitMaxMs: lockWaitMaxMs,
      acquire: (done) => void complete(() => this.#acquire(), done),
      release: ({ transaction }) => void transaction.abort('the node released the database lock'),
    });
  }

  /** Whether the cluster has reached the command version of scripts. It never goes back. */
  supportsScripts(): true | Promise<boolean> {
    return this.#scripts.check();
  }

  /** This node's replica, if it can run transactions; null on a gateway and in a mixed cluster. */
  async localReplica(): Promise<LocalReplica | null> {
    const local = this.#local;
    if (!(await this.supportsScripts()) || local?.supportsScripts !== true || this.cluster.read === undefined)
      return null;
    try {
      // A node that was removed from the Raft group keeps its data.
      if (this.clock.nowMs() > this.#replicaSeenMs + replicaCheckedMs) await this.barrier();
      return local;
    } catch (error) {
      if (ClusterError.is(error) && error.code === 'MANAGER_NOT_VOTER') return null;
      throw error;
    }
  }

  /** What a node without a replica uses instead; null in a mixed cluster. */
  async gateway(): Promise<Gateway | null> {
    const host = this.#local?.host ?? null;
    return host !== null && (await this.supportsScripts()) ? new Gateway(host, this.clock) : null;
  }

  /** Resolves when this node's replica has applied every write that was acknowledged before. */
  async barrier(): Promise<void> {
    await this.cluster.read?.('SELECT 1');
    this.#replicaSeenMs = this.clock.nowMs();
  }

  /** The result columns of a statement. @throws ClusterError `SQL_REJECTED` if it does not compile. */
  async describe(sql: string): Promise<readonly SqlColumn[]> {
    const replica = await this.localReplica();
    if (replica === null) return (await this.gateway())?.describe(sql) ?? this.columnsOf(sql);
    await this.barrier();
    return replica.describe(sql);
  }

  /** The result columns of a statement, as far as this node's database knows them. */
  async columnsOf(sql: string): Promise<readonly SqlColumn[]> {
    const database = this.cluster.database as
      | { columnsOf?(sql: string): Promise<readonly SqlColumn[]> }
      | null
      | undefined;
    return (await database?.columnsOf?.(sql)) ?? [];
  }

  async read(script: Script, consistency: ReadConsistency): Promise<ScriptOutcome> {
    const options = { params: [packScript(script)], consistency };
    return readOutcome(await this.cluster.query(scriptSql('read', labelOf(script)), options));
  }

  /**
   * A single INSERT, UPDATE or DELETE is first sent as a plain write, which costs half as much as a script. If that fails, it has changed nothing.
   * The script then supplies what a plain write lacks: SQLite's result code, the rows that `OR FAIL` keeps, and the connection's counters.
   */
  write(script: Script): Promise<ScriptOutcome> {
    const step = this.#local?.supportsScripts === true ? plainWriteOf(script) : null;
    if (step === null) return this.#writeScript(script);
    return this.cluster.query(step.sql, { params: step.params }).then(
      (result) => outcomeOfPlainWrite(script, result),
      (error: unknown) => {
        if (ClusterError.is(error) && error.code === 'SQL_REJECTED') return this.#writeScript(script);
        throw error;
      },
    );
  }

  #writeScript(script: Script): Promise<ScriptOutcome> {
    const [sql, params] = [scriptSql('write', labelOf(script)), [packScript(script)]];
    const send = (): Promise<QueryResult> => this.cluster.query(sql, { params });
    // A gateway may reach a node that has not learned the new command version yet.
    return (this.#local?.supportsScripts === true ? send() : whenUpToDate(send)).then(readOutcome);
  }

  /** Writes the script of an interactive transaction, together with those of its group. */
  commit(script: Script, grant: LockGrant): Promise<ScriptOutcome> {
    const written = new Promise<void>((resolve) => grant.commit(resolve)).then(() =>
      this.#writeScript(script),
    );
    const forget = (): void => void this.#commits.delete(settled);
    const settled = written.then(forget, forget);
    this.#commits.add(settled);
    return written;
  }

  /** Resolves when the commits of interactive transactions that are in flight now have their results. */
  async commitsSettled(): Promise<void> {
    await Promise.all(this.#commits);
  }

  /** Waits until a write transaction may run. @throws ClusterError */
  lock(client: string | null, kind: string): Promise<LockGrant> {
    return toPromise((done) => this.#queue.enter(client ?? '', kind, done));
  }

  async #acquire(): Promise<Lock> {
    await this.#lastLockReleased();
    const transaction = await this.cluster.transactions.begin({ timeoutMs: lockAttemptMs });
    try {
      await transaction.query('BEGIN IMMEDIATE');
    } catch (error) {
      await transaction.abort('it did not get the database lock');
      if (!ClusterError.is(error) || error.code !== 'MANAGER_QUERY_TIMEOUT') throw error;
      // Only the lock may be in the Raft log, for example behind a long write. The transaction has written nothing.
      throw transactionsError('MANAGER_DATA_HELD', 'The transaction did not get the write lock in time.', {
        cause: error,
      });
    }
    this.#lastLock = turnOf(transaction.id) ?? '';
    if (this.#local?.lockHolder === this.#lastLock) this.#replicaSeenMs = this.clock.nowMs();
    return { id: this.#lastLock, transaction };
  }

  /** This node's other writes wait for the release, and have to get into the Raft log before the next lock does. */
  #lastLockReleased(): Promise<void> | undefined {
    const local = this.#local;
    const isHeld = (): boolean => local?.lockHolder === this.#lastLock && this.#lastLock !== null;
    if (local === undefined || !isHeld()) return undefined;
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel();
        stopListening();
        this.clock.setTimer(0, resolve);
      };
      const timer = this.clock.setTimer(lockAttemptMs / 10, end);
      const stopListening = local.onApplied(() => isHeld() || end());
    });
  }
}

/** The script's only step, if it needs no setting and returns no rows. */
function plainWriteOf({ steps, foreignKeys }: Script): SqlStep | null {
  const [step] = steps;
  if (step?.kind !== 'sql' || steps.length > 1 || foreignKeys !== 'on') return null;
  return mayShareEntry(step.sql) && scriptKind(step.sql) === null ? step : null;
}

function outcomeOfPlainWrite(
  { counters }: Script,
  { rowsAffected, lastInsertRowid }: QueryResult,
): ScriptOutcome {
  return {
    status: 'done',
    results: [{ ...noRows, rowsAffected, lastInsertRowid }],
    counters: {
      changes: BigInt(rowsAffected),
      lastInsertRowid: BigInt(lastInsertRowid ?? counters.lastInsertRowid),
    },
  };
}

function labelOf({ steps, precondition }: Script): string {
  if (precondition !== undefined) return 'COMMIT';
  const last = steps.at(-1);
  return last?.kind === 'sql' && (steps.length === 1 || last.mayFail === true) ? last.sql : 'BATCH';
}
