/** One interactive transaction: turns its client's calls into events of `interactiveMachine`, and performs the machine's actions. */
import type { ClusterError, Done } from '@cluster/core';
import { transactionsError } from '../errors.ts';
import type { WriteGrant } from '../write-queue/write-queue.ts';
import type { InteractiveAction, InteractiveInput } from './interactive-core.ts';
import type { InteractiveEvent, InteractiveOutcome } from './interactive.machine.ts';
import type { PendingCommit, PendingCommits } from './pending-commits.ts';

/** The database's part of one transaction. The calls of all transactions take effect in the order in which they are made. */
export interface TransactionExecution {
  /** For fair scheduling. */
  readonly client: string;
  /** It can run only on top of pending commits of the same kind. */
  readonly kind: string;
  /**
   * Turns its writes into a pending commit, on which later transactions run. `violated`: a deferred constraint fails, and it stays open.
   * `conflict`: a result that its client saw has changed.
   */
  seal(lockId: string, done: Done<'sealed' | 'violated' | 'conflict'>): void;
  /** Puts the commit into the Raft log. The replicas reject it unless the write that it names was the last one. */
  propose(done: Done<'applied' | 'rejected'>): void;
  /** Later transactions no longer run on its rejected commit. It will be sealed again. */
  withdraw(): void;
  /** Called once, when it runs no more statements. Unless it is committed, its writes are undone. */
  close(isCommitted: boolean): void;
}

export interface HeldLock {
  readonly id: string;
  release(): void;
  /** Whether the commits of this node, all of them successful, are the only writes that this replica has applied since it was granted. */
  isIntact: boolean;
}

/** What the transactions of one replica share. */
export interface TransactionNode {
  readonly pending: PendingCommits;
  dispatch(input: InteractiveInput, error?: ClusterError): void;
  enter(client: string, kind: string, done: Done<WriteGrant<HeldLock>>): void;
  /** To be called when a transaction of this kind uses the connection. */
  running(kind: string): void;
  barrier(done: Done<void>): void;
  hasCaughtUpFor(transaction: number): boolean;
}

/** The data that a statement runs on. */
interface View {
  readonly base: PendingCommit | null;
  /** Whether it has every write that was acknowledged before the transaction began. */
  readonly isCurrent: boolean;
}

const succeeded = { ok: true, value: undefined } as const;
const refused = (reason: string, cause?: ClusterError): ClusterError =>
  transactionsError('MANAGER_TRANSACTION_REFUSED', `The transaction was rolled back: ${reason}.`, {
    cause,
    advice: 'Retry it from the start.',
  });
const changed = 'a concurrent write changed data that it has read';

/** An interactive transaction. Make one call at a time; only `rollback` and `abort` may interrupt another. */
export class InteractiveTransaction {
  /** Why it has failed; null: it has not. */
  failure: ClusterError | null = null;
  readonly #node: TransactionNode;
  readonly #number: number;
  readonly #id: string;
  readonly #execution: TransactionExecution;
  #isOpen = true;
  #hasEnded = false;
  #grant: WriteGrant<HeldLock> | null = null;
  #hasRun = false;
  /** Of the last result that its client has got. The earlier results hold on the same data. */
  #view: View = { base: null, isCurrent: true };
  #hasCaughtUp = false;
  /** Its commit, while that is pending. */
  #commit: PendingCommit | null = null;
  #isCommitting = false;
  /** The error that the next failure reports. */
  #error: ClusterError | null = null;
  #call: Done<void> | null = null;
  readonly #rollbacks: Done<void>[] = [];

  /** @internal */
  constructor(node: TransactionNode, number: number, execution: TransactionExecution) {
    this.#node = node;
    this.#number = number;
    this.#id = String(number);
    this.#execution = execution;
  }

  /** False once it runs no more statements. */
  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** Whether its statements run speculatively. It may have lost the lock since. */
  get hasLock(): boolean {
    return this.#grant !== null;
  }

  /** Completes when it may write. */
  lock(done: Done<void>): void {
    this.#startCall({ type: 'LOCK_NEEDED' }, done);
  }

  /** To be called when a statement is sent to the database. @returns a function to call when the statement has its result. */
  startStatement(): () => void {
    this.#hasRun = true;
    this.#node.running(this.#execution.kind);
    const view = this.#currentView();
    return () => {
      if (this.#isOpen) this.#view = view;
    };
  }

  /** Completes when the error of the last statement may be reported. Otherwise the transaction fails. */
  statementFailed(done: Done<void>): void {
    this.#startCall({ type: 'STATEMENT_FAILED', isConfirmed: this.#isConfirmed }, done);
  }

  /** Completes when the commits under it have their results. */
  afterPendingCommits(done: Done<void>): void {
    this.#after(this.#node.pending.newest, () => done(succeeded));
  }

  /** If it completes and the transaction is still open, a deferred constraint is violated. */
  commit(done: Done<void>): void {
    this.#isCommitting = this.#isOpen;
    this.#startCall({ type: 'COMMIT', hasRun: this.#hasRun }, done);
  }

  /** Fails if the client has seen results that are not committed. It has no effect on a commit in flight. */
  rollback(done: Done<void>): void {
    if (this.#isCommitting) return done(succeeded);
    if (this.#hasEnded)
      return done(
        this.failure === null || this.#isConfirmed ? succeeded : { ok: false, error: this.failure },
      );
    this.#rollbacks.push(done);
    this.#send({ type: 'ROLLBACK', isConfirmed: this.#isConfirmed });
  }

  /** Rolls it back immediately. A commit in flight keeps its outcome. */
  abort(reason: string = changed): void {
    if (!this.#isOpen) return;
    this.#fail('ABORT', refused(reason));
  }

  /** @internal */
  perform(action: InteractiveAction): void {
    switch (action.type) {
      case 'requestLock':
        return this.#requestLock();
      case 'requestLockAgain':
        return this.#node.barrier((outcome) => {
          if (!outcome.ok) this.#fail('LOCK_FAILED', outcome.error);
          else if (this.#isOpen) this.#requestLock();
        });
      case 'resume':
        return this.#completeCall(null);
      case 'rejectCall':
        return this.#completeCall(this.#error);
      case 'catchUp':
        return this.#catchUp(() => undefined);
      case 'confirm':
        return this.#confirm();
      case 'undo':
        this.#close(false);
        return this.#grant?.executed();
      case 'seal':
        return this.#seal();
      case 'propose':
        return this.#grant?.commit(() => this.#propose());
      case 'withdraw':
        this.#execution.withdraw();
        return this.#leaveQueue(false);
      case 'end':
        return this.#end(action.outcome);
    }
  }

  get #isConfirmed(): boolean {
    const { base, isCurrent } = this.#view;
    return (isCurrent || this.#hasCaughtUp) && (base === null || base.isCommitted === true);
  }

  #currentView(): View {
    return { base: this.#node.pending.newest, isCurrent: this.#node.hasCaughtUpFor(this.#number) };
  }

  #send(event: InteractiveEvent): void {
    this.#node.dispatch({ ...event, id: this.#id });
  }

  #fail(type: 'ABORT' | 'LOCK_FAILED' | 'COMMIT_FAILED' | 'UNCONFIRMED', error: ClusterError): void {
    this.#error = error;
    this.#node.dispatch({ type, id: this.#id }, error);
  }

  #startCall(event: InteractiveEvent, done: Done<void>): void {
    if (!this.#isOpen) return done({ ok: false, error: this.failure ?? ended() });
    this.#call = done;
    this.#send(event);
  }

  #completeCall(error: ClusterError | null): void {
    const done = this.#call;
    this.#call = null;
    this.#error = null;
    this.#isCommitting = false;
    done?.(error === null ? succeeded : { ok: false, error });
  }

  #requestLock(): void {
    const { client, kind } = this.#execution;
    this.#node.enter(client, kind, (outcome) => {
      if (!outcome.ok) return this.#fail('LOCK_FAILED', outcome.error);
      if (!this.#isOpen) return outcome.value.end();
      this.#grant = outcome.value;
      this.#send({ type: 'LOCK_GRANTED' });
    });
  }

  #after(commit: PendingCommit | null, then: () => void): void {
    if (commit === null) return then();
    // The commit may be delayed for this transaction's own.
    if (commit.isCommitted === null) this.#grant?.flush();
    commit.whenSettled(then);
  }

  /** Finds out whether it has missed a write that was acknowledged before it began. */
  #catchUp(then: (cause?: ClusterError) => void): void {
    if (this.#hasCaughtUp || (this.#view.isCurrent && this.#currentView().isCurrent)) return then();
    this.#node.barrier((outcome) => {
      this.#hasCaughtUp ||= outcome.ok && this.#grant?.lock.isIntact === true;
      then(outcome.ok ? undefined : outcome.error);
    });
  }

  #confirm(): void {
    const view = this.#view;
    let awaited = 2;
    let cause: ClusterError | undefined;
    const next = (error?: ClusterError): void => {
      cause ??= error;
      if (--awaited > 0) return;
      if (this.#isConfirmed) return this.#send({ type: 'CONFIRMED' });
      const reason =
        view.base?.isCommitted === false
          ? 'it has seen a write that was not committed'
          : 'it may have missed a concurrent write';
      this.#fail('UNCONFIRMED', refused(reason, cause));
    };
    this.#after(view.base, next);
    this.#catchUp(next);
  }

  #seal(): void {
    const grant = this.#grant as WriteGrant<HeldLock>;
    const view = this.#currentView();
    this.#node.running(this.#execution.kind);
    const commit = (this.#commit = this.#node.pending.add());
    this.#execution.seal(grant.lock.id, (outcome) => {
      if (!this.#isOpen) return;
      if (!outcome.ok) return this.#fail('ABORT', outcome.error);
      if (outcome.value === 'sealed') return this.#send({ type: 'SEALED' });
      // Later transactions have seen only what is under it.
      this.#commit = null;
      this.#after(view.base, () => commit.settle(view.base?.isCommitted ?? true));
      if (outcome.value === 'conflict') return this.abort();
      this.#view = view;
      this.#isCommitting = false;
      this.#send({ type: 'STATEMENT_FAILED', isConfirmed: this.#isConfirmed });
    });
    // The database works in order, so the next transaction need not wait for the result.
    grant.executed();
  }

  #propose(): void {
    this.#execution.propose((outcome) => {
      if (!outcome.ok) return this.#fail('COMMIT_FAILED', inDoubt(outcome.error));
      this.#send({ type: outcome.value === 'applied' ? 'APPLIED' : 'REJECTED' });
    });
  }

  #leaveQueue(isCommitted: boolean): void {
    const [commit, grant] = [this.#commit, this.#grant];
    this.#commit = null;
    if (commit === null || grant === null) return grant?.end();
    grant.lock.isIntact &&= isCommitted;
    commit.settle(isCommitted);
    grant.end(isCommitted ? 'committed' : 'conflict');
  }

  #close(isCommitted: boolean): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#execution.close(isCommitted);
  }

  #end(outcome: InteractiveOutcome): void {
    this.#hasEnded = true;
    const failure = (this.failure = outcome === 'failed' ? (this.#error ?? refused(changed)) : null);
    this.#close(outcome === 'committed');
    this.#leaveQueue(outcome === 'committed');
    if (this.#call !== null) this.#completeCall(outcome === 'committed' ? null : (failure ?? ended()));
    for (const done of this.#rollbacks.splice(0))
      done(failure === null ? succeeded : { ok: false, error: failure });
  }
}

const ended = (): ClusterError =>
  transactionsError('MANAGER_TRANSACTION_ENDED', 'The transaction has ended.');

/** A commit that may be in the Raft log must not look like one that can be retried. */
const inDoubt = (cause: ClusterError): ClusterError =>
  cause.retry === 'unsafe'
    ? transactionsError(
        'MANAGER_TRANSACTION_UNKNOWN',
        `The outcome of the commit is unknown. ${cause.message}`,
        {
          cause,
        },
      )
    : cause;
