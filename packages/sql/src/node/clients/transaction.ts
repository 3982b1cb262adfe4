/**
 * An interactive transaction on this node's replica.
 *
 * It reads from a snapshot until its first write. Then it joins the write queue, and runs speculatively on the writer thread. Its commit is one
 * conditional script in the Raft log: see `speculation.ts`.
 */
import { ClusterError, type TimerHandle } from '@cluster/core';
import { transactionsError } from '@cluster/transactions';
import { noRows, type SqlSuccess } from '../../results.ts';
import type { Counters, ScriptOutcome, SqlStep, Step } from '../../script.ts';
import { type LocalReplica, timeAndSeed } from '../transactions/local-replica.ts';
import type { SeenStep, SpeculationCall } from '../transactions/worker/speculation.ts';
import type { ClusterAccess, LockGrant } from './cluster.ts';
import { isRead, isWrite, type OpenTransaction, type TransactionOptions } from './open-transaction.ts';
import { SqliteError, succeeded } from './sqlite-error.ts';

const statementsMax = 10_000;
/** While a statement runs, the time limit is checked at most this often. */
const busyCheckMs = 20;

export class LocalTransaction implements OpenTransaction {
  isOpen = true;
  readonly #access: ClusterAccess;
  readonly #replica: LocalReplica;
  readonly #options: TransactionOptions;
  readonly #id: number;
  readonly #counters: Counters;
  #timer: TimerHandle | null = null;
  readonly #cancel = new AbortController();
  /** Why it was rolled back without the client asking; null: it was not. */
  #loss: SqliteError | null = null;
  #isCommitting = false;
  /** The data version of its snapshot; null: it has not read from one. */
  #version: number | null = null;
  #hasSnapshot = false;
  #grant: LockGrant | null = null;
  /** Whether the writer thread knows it. */
  #isSpeculating = false;
  /** Steps that the writer thread has not seen. */
  #unsent: SeenStep[] = [];
  #statements = 0;
  /** How long its writes have run, which does not count against its time limit. */
  #busyMs = 0;
  #busySinceMs: number | null = null;

  constructor(access: ClusterAccess, replica: LocalReplica, options: TransactionOptions) {
    this.#access = access;
    this.#replica = replica;
    this.#options = options;
    this.#id = replica.newTransaction(() => this.#abort('its node has stopped or installed a snapshot'));
    this.#counters = options.state.counters;
  }

  /** Starts the time limit. @param isImmediate whether it first waits for the write lock. */
  async begin(isImmediate: boolean): Promise<void> {
    try {
      if (isImmediate) await this.#lock();
      this.#checkOpen();
    } catch (error) {
      this.#end(false);
      throw error;
    }
    this.#limitTime(this.#access.clock.nowMs(), this.#options.timeoutMs);
  }

  async run(step: Step): Promise<SqlSuccess> {
    this.#checkOpen();
    if (++this.#statements > statementsMax)
      throw transactionsError(
        'MANAGER_TRANSACTION_TOO_LARGE',
        `Transaction exceeds the limit of ${statementsMax} statements.`,
      );
    try {
      if (step.kind !== 'sql' && !isWrite(step)) {
        this.#unsent.push({ step, result: noRows });
        return noRows;
      }
      const timed =
        step.kind === 'sql' ? { ...step, ...timeAndSeed(this.#replica.rules), mayFail: true } : step;
      if (this.#grant === null && timed.kind === 'sql' && isRead(timed)) return await this.#read(timed);
      return await this.#execute(timed);
    } catch (error) {
      if (this.#loss !== null) throw this.#loss;
      // After a failure of the writer thread, it is unknown how much of the statement has run.
      if (ClusterError.is(error) && (error.code === 'SQL_DATABASE_FAILED' || error.code === 'SQL_CORRUPT'))
        this.#end(false);
      throw error;
    }
  }

  async commit(): Promise<void> {
    this.#checkOpen();
    // Its snapshot holds only committed data, as of a moment within the transaction.
    if (!this.#isSpeculating) return this.#end(false);
    this.#isCommitting = true;
    let violation: SqliteError | null = null;
    let isCommitted = false;
    try {
      violation = await this.#commit();
      isCommitted = violation === null;
    } finally {
      this.#isCommitting = false;
      if (violation === null || this.#loss !== null) this.#end(isCommitted);
    }
    if (violation !== null) throw violation;
  }

  async rollback(): Promise<void> {
    if (!this.#isCommitting) this.#end(false);
  }

  #limitTime(beganMs: number, delayMs: number): void {
    const { clock } = this.#access;
    const { timeoutMs } = this.#options;
    this.#timer = clock.setTimer(delayMs, () => {
      const leftMs = timeoutMs - ((this.#busySinceMs ?? clock.nowMs()) - beganMs - this.#busyMs);
      if (leftMs < 1) this.#abort(`it exceeded the limit of ${timeoutMs} ms`);
      else this.#limitTime(beganMs, Math.max(leftMs, busyCheckMs));
    });
  }

  async #busy<T>(work: Promise<T>): Promise<T> {
    const { clock } = this.#access;
    const sinceMs = (this.#busySinceMs = clock.nowMs());
    try {
      return await work;
    } finally {
      this.#busyMs += clock.nowMs() - sinceMs;
      this.#busySinceMs = null;
    }
  }

  async #read(step: SqlStep): Promise<SqlSuccess> {
    const { client, state } = this.#options;
    if (!this.#hasSnapshot) await this.#access.barrier();
    this.#checkOpen();
    this.#hasSnapshot = true;
    const call = { caller: callerOf(client), signal: this.#cancel.signal };
    const { result, version } = await this.#replica.read(this.#id, step, state.counters, call);
    this.#checkOpen();
    this.#version = version;
    if (result.ok) this.#unsent.push({ step, result });
    return succeeded(result);
  }

  async #execute(step: Step): Promise<SqlSuccess> {
    const { client, foreignKeys, state } = this.#options;
    if (this.#grant === null) await this.#lock();
    for (let isAdmitted = false; ; isAdmitted = true) {
      this.#checkOpen();
      const answer = await this.#busy(this.#replica.execute(this.#nextCall(), step, isAdmitted));
      this.#checkOpen();
      if (answer.status === 'conflict') throw this.#conflict();
      if (answer.status !== 'mayBeLong') {
        state.counters = answer.counters;
        if (answer.status === 'rolledBack') this.#end(false);
        return succeeded(answer.result);
      }
      // The child process sees only what is applied.
      await this.#access.commitsSettled();
      const script = { steps: [...answer.writes, step], counters: this.#counters, foreignKeys };
      await this.#busy(this.#replica.dryRun(this.#id, script, callerOf(client), this.#cancel.signal));
    }
  }

  /** @returns the violation of a deferred constraint, after which the transaction is still open. */
  async #commit(): Promise<SqliteError | null> {
    for (;;) {
      const grant = this.#grant as LockGrant;
      const sealing = this.#replica.seal(this.#nextCall(), grant.lock.id);
      // The writer thread works in order, so the next transaction need not wait for its reply.
      grant.executed();
      const sealed = await this.#busy(sealing);
      if (sealed.status === 'conflict') throw this.#conflict();
      if (sealed.status === 'violated') return SqliteError.of(sealed.failure);
      const { status, results } = await this.#access.commit(sealed.script, grant).catch(inDoubt);
      if (status !== 'conflict') {
        for (const result of results) succeeded(result);
        return null;
      }
      // Nothing was applied. The statements run again on the current data, under a new lock.
      this.#replica.conflicted(this.#id);
      grant.end('conflict');
      if (this.#loss !== null) throw this.#loss;
      await this.#access.barrier();
      await this.#lock();
    }
  }

  async #lock(): Promise<void> {
    const grant = await this.#access.lock(this.#options.client, this.#options.foreignKeys);
    this.#grant = grant;
    if (!this.isOpen) grant.end();
    this.#endSnapshot();
  }

  #nextCall(): SpeculationCall {
    const call = { transaction: this.#id, earlier: this.#unsent };
    this.#unsent = [];
    if (this.#isSpeculating) return call;
    this.#isSpeculating = true;
    const { foreignKeys } = this.#options;
    const { resultBytesMax } = this.#replica;
    return {
      ...call,
      opening: { counters: this.#counters, foreignKeys, resultBytesMax, version: this.#version },
    };
  }

  #endSnapshot(): void {
    if (this.#hasSnapshot) this.#replica.endSnapshot(this.#id);
    this.#hasSnapshot = false;
  }

  #end(isCommitted: boolean): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#timer?.cancel();
    if (this.#hasSnapshot || this.#busySinceMs !== null) this.#cancel.abort();
    this.#endSnapshot();
    this.#replica.end(this.#id, this.#isSpeculating ? (isCommitted ? 'committed' : 'aborted') : null);
    this.#grant?.end();
  }

  #checkOpen(): void {
    if (this.#loss !== null) throw this.#loss;
    if (!this.isOpen) throw new SqliteError('TRANSACTION_CLOSED', 'the transaction is closed');
  }

  /** A commit that is in flight keeps its outcome. */
  #abort(reason: string): void {
    this.#loss ??= new SqliteError('SQLITE_BUSY', `the transaction was rolled back: ${reason}`);
    if (!this.#isCommitting) this.#end(false);
  }

  #conflict(): SqliteError {
    this.#end(false);
    return new SqliteError(
      'SQLITE_BUSY',
      'a concurrent write changed data that the transaction has read, so it was rolled back',
    );
  }
}

const callerOf = (client: string | null): string | undefined =>
  client === null ? undefined : `client/${client}`;

/** A commit that may be in the Raft log must not look like one that can be retried. */
function inDoubt(cause: unknown): Promise<ScriptOutcome> {
  if (!ClusterError.is(cause) || cause.retry !== 'unsafe') throw cause;
  throw transactionsError(
    'MANAGER_TRANSACTION_UNKNOWN',
    `The outcome of the commit is unknown. ${cause.message}`,
    { cause },
  );
}
