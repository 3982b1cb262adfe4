/**
 * Protects a node from records that were restored from a backup, or lost.
 *
 * Coordination depends on revisions that only rise. Restored records begin again at a lower revision, so a condition could hold by chance.
 * A node that has seen a higher revision therefore refuses such records, until it sees that a new history has begun on purpose. The record
 * `format` names each history by an id.
 *
 * An etcd can be restored with a higher revision than before. There the number of commits tells, which a restored store has from its backup.
 */
import type { ClusterError, Done, Outcome } from '@cluster/core';
import { leasesError } from '../errors.ts';
import type { Cancellable, Commit, CommitResult, ControlStore, News, Snapshot } from './control-store.ts';
import { formatRecord } from './keys.ts';

/** How far a history has come. Neither number ever falls. */
interface Progress {
  readonly revision: number;
  readonly commits?: number;
}

export class RestoreGuard implements ControlStore {
  readonly #store: ControlStore;
  readonly #onNewHistory: (isExpected: boolean) => void;
  /** The highest numbers that this node has seen. */
  #seen: Required<Progress> = { revision: 0, commits: 0 };
  /** Id of the history that this node knows. Null: none yet. */
  #id: string | null = null;
  /**
   * This node has seen restored records, and refuses them until a new history begins. A higher revision is no proof, because other nodes
   * may go on writing until the revision is as high as before.
   */
  #isRestored = false;
  /** Counts the histories, so that late answers about an earlier one are recognized. */
  #historyNumber = 0;
  #isStopped = false;

  /**
   * @param onNewHistory called when the records have been replaced, which makes everything invalid that was known of them. `isExpected`: this
   * node has joined a cluster. Else an operator has begun the records again.
   */
  constructor(store: ControlStore, onNewHistory: (isExpected: boolean) => void) {
    this.#store = store;
    this.#onNewHistory = onNewHistory;
  }

  read(spans: readonly string[], done: Done<Snapshot>): void {
    if (this.#isStopped) return done({ ok: false, error: stopped() });
    const seen = this.#seen;
    const historyWhenAsked = this.#historyNumber;
    const format = formatRecord.key();
    this.#store.read([...new Set([...spans, format])], (outcome) => {
      if (!outcome.ok) return done(outcome);
      if (historyWhenAsked !== this.#historyNumber) return done({ ok: false, error: replaced() });
      const { entries } = outcome.value;
      const found = formatRecord.tryDecode(entries.find(({ key }) => key === format));
      if (!this.#accepts(found?.id ?? null, outcome.value, seen))
        return done({ ok: false, error: restored() });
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
      // Only a read shows whether a new history has begun. Until then the answer cannot be trusted.
      if (outcome.ok && isBefore(outcome.value, seen)) {
        this.#isRestored = true;
        return done({ ok: false, error: restored() });
      }
      if (outcome.ok) this.#note(outcome.value);
      done(outcome);
    });
  }

  watch(revision: number, listener: (news: News) => void): Cancellable {
    return this.#store.watch(revision, (news) => {
      if (news.type === 'changes') this.#note({ revision: news.revision });
      listener(news);
    });
  }

  leader(): string | null {
    return this.#store.leader();
  }

  /** From now on, calls end with an error that says not to repeat them. Repetitions would keep the process alive. */
  stop(done: Done<void>): void {
    this.#isStopped = true;
    this.#store.stop(done);
  }

  /** To be called when this node uses another store from now on. */
  forget(): void {
    this.#beginHistory(true);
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
    else if (isBefore(found, seen)) this.#isRestored = true;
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

const isBefore = (found: Progress, seen: Progress): boolean =>
  found.revision < seen.revision || (found.commits ?? 0) < (seen.commits ?? 0);

const restored = (): ClusterError =>
  leasesError(
    'MANAGER_RECORDS_RESTORED',
    'The control store is at an older revision than this node has seen: it was restored from a backup or lost.',
  );

/** The error of a call whose answer is about the records that were replaced. */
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
