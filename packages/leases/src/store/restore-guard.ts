/**
 * Protects a node from a control store that was restored from a backup, or lost.
 *
 * Coordination depends on monotonic revisions. A restored store restarts at a lower revision, so a condition could hold by chance. A
 * node that has seen a higher revision therefore rejects such a store, until it sees that a new history has been started on purpose.
 * The record `format` identifies each history by an ID.
 *
 * An etcd can be restored with a higher revision than before. There the commit count reveals the restore, since it comes from the
 * backup.
 *
 * A store in the cluster's own Raft group goes back when cold copies of the voters are put back. They have all restarted and accept it, so
 * a node that has kept running follows them, and treats the rollback as a new history.
 */
import type { ClusterError, Done, Outcome } from '@cluster/core';
import { leasesError } from '../errors.ts';
import type { Cancellable, Commit, CommitResult, ControlStore, News, Snapshot } from './control-store.ts';
import { formatRecord } from './keys.ts';

/** The progress of a history. Neither number ever decreases. */
interface Progress {
  readonly revision: number;
  readonly commits?: number;
}

/** A control store that notices when the store behind it has lost changes, as after a restore. */
export class RestoreGuard implements ControlStore {
  readonly #store: ControlStore;
  readonly #onNewHistory: (isExpected: boolean) => void;
  readonly #followsRollback: boolean;
  /** The highest numbers that this node has seen. */
  #seen: Required<Progress> = { revision: 0, commits: 0 };
  /** ID of the history, from the first read, commit or watch event that showed it. Null: none yet. */
  #id: string | null = null;
  /**
   * This node has seen a restored store, and rejects it until a new history begins. A higher revision is no proof, because other
   * nodes may keep writing until the revision is as high as before.
   */
  #isRestored = false;
  /** Counts the histories, so that late responses from an earlier one are recognized. */
  #historyNumber = 0;
  #isStopped = false;

  /**
   * @param onNewHistory called when the control store has been replaced, which invalidates everything known about it. `isExpected`:
   * this node has joined a cluster. Otherwise an operator has reinitialized the store.
   * @param followsRollback a store at an older revision begins a new history, and is not rejected.
   */
  constructor(store: ControlStore, onNewHistory: (isExpected: boolean) => void, followsRollback = false) {
    this.#followsRollback = followsRollback;
    this.#store = store;
    this.#onNewHistory = onNewHistory;
  }

  read(spans: readonly string[], done: Done<Snapshot>): void {
    if (this.#isStopped) return done({ ok: false, error: stopped() });
    const seen = this.#seen;
    const historyWhenAsked = this.#historyNumber;
    const idWhenAsked = this.#id;
    const format = formatRecord.key();
    this.#store.read([...new Set([...spans, format])], (outcome) => {
      if (!outcome.ok) return done(outcome);
      if (historyWhenAsked !== this.#historyNumber) return done({ ok: false, error: replaced() });
      const { entries } = outcome.value;
      // A read that was in flight while the history began may not show its ID yet.
      const id = historyIdIn(entries) ?? (idWhenAsked === null ? this.#id : null);
      if (!this.#accepts(id, outcome.value, seen)) return done({ ok: false, error: restored() });
      const wanted = spans.includes(format) ? entries : entries.filter(({ key }) => key !== format);
      done({ ok: true, value: { ...outcome.value, entries: wanted } });
    });
  }

  commit(commit: Commit, done: Done<CommitResult>): void {
    if (this.#isStopped) return done({ ok: false, error: stopped() });
    if (this.#isRestored) return done({ ok: false, error: restored() });
    const seen = this.#seen;
    const historyWhenAsked = this.#historyNumber;
    this.#store.commit(commit, (outcome: Outcome<CommitResult>) => {
      if (historyWhenAsked !== this.#historyNumber) return done({ ok: false, error: replaced() });
      // Only a read shows whether a new history has begun. Until then the response cannot be trusted.
      if (outcome.ok && isBefore(outcome.value, seen)) {
        this.rolledBack();
        return done({ ok: false, error: this.#followsRollback ? replaced() : restored() });
      }
      if (outcome.ok) this.#note(outcome.value);
      if (outcome.ok && outcome.value.committed) this.#id ??= historyIdIn(commit.put);
      done(outcome);
    });
  }

  watch(revision: number, listener: (news: News) => void): Cancellable {
    const watch = this.#store.watch(revision, (news) => {
      if (news.type === 'reset') return listener(news);
      const id = historyIdIn(news.changes);
      this.#id ??= id;
      if (id !== null && id !== this.#id) {
        // These changes are from another store than the last read. The listener's next read decides which one is current.
        watch.cancel();
        return listener({ type: 'reset' });
      }
      this.#note({ revision: news.revision });
      listener(news);
    });
    return watch;
  }

  get latestFailure(): ClusterError | null | undefined {
    return this.#store.latestFailure;
  }

  leader(): string | null {
    return this.#store.leader();
  }

  /** From now on, calls fail with a non-retryable error. Retries would keep the process alive. */
  stop(done: Done<void>): void {
    this.#isStopped = true;
    this.#store.stop(done);
  }

  /** To be called when this node uses another store from now on. */
  forget(): void {
    this.#beginHistory(true);
  }

  /** The store lacks changes that this node has seen. @internal */
  rolledBack(): void {
    if (this.#followsRollback) this.#beginHistory(false);
    else this.#isRestored = true;
  }

  #beginHistory(isExpected: boolean): void {
    this.#historyNumber++;
    this.#id = null;
    this.#seen = { revision: 0, commits: 0 };
    this.#isRestored = false;
    this.#onNewHistory(isExpected);
  }

  #accepts(id: string | null, found: Progress, seen: Progress): boolean {
    if (this.#id !== null && id !== this.#id) this.#beginHistory(false);
    else if (isBefore(found, seen)) this.rolledBack();
    if (this.#isRestored) return false;
    this.#id ??= id;
    this.#note(found);
    return true;
  }

  #note({ revision, commits = 0 }: Progress): void {
    const seen = this.#seen;
    this.#seen = { revision: Math.max(seen.revision, revision), commits: Math.max(seen.commits, commits) };
  }
}

function historyIdIn(
  records: readonly { readonly key: string; readonly value: string | null }[],
): string | null {
  const key = formatRecord.key();
  const value = records.findLast((record) => record.key === key)?.value ?? null;
  return value === null ? null : (formatRecord.tryDecode({ key, value })?.id ?? null);
}

const isBefore = (found: Progress, seen: Progress): boolean =>
  found.revision < seen.revision || (found.commits ?? 0) < (seen.commits ?? 0);

const restored = (): ClusterError =>
  leasesError(
    'MANAGER_RECORDS_RESTORED',
    'The control store is at an older revision than this node has seen: it was restored from a backup or lost.',
  );

/** The error of a call whose response comes from the replaced control store. */
const replaced = (): ClusterError =>
  leasesError(
    'MANAGER_RECORDS_UNAVAILABLE',
    'The control store was replaced while the request was in flight.',
    {
      retry: 'unsafe',
    },
  );

const stopped = (): ClusterError =>
  leasesError('MANAGER_STOPPED', 'This node has stopped and no longer uses the control store.');
