/**
 * Commits that are allowed only while a certain record belongs to this node: its lease, or its term as the lease controller.
 *
 * Each commit has that record as a condition. So once another node has changed the record, the store refuses every commit of the old
 * owner, however late it arrives. The owner may rewrite the record itself. A commit that was refused only for that reason is
 * retried.
 */
import type { ClusterError, Done } from '@cluster/core';
import type { CommitRetries } from './commit-retries.ts';
import type { Commit, CommitResult, ControlStore, Entry } from './control-store.ts';

/** `refused`: one of the caller's own conditions did not hold. `lost`: the record no longer belongs to this node. */
export type OwnedResult = 'committed' | 'refused' | 'lost';

/** The result of a commit that depends on a record of this node. */
export interface OwnedCommit {
  /**
   * `refused` and `lost` say that the commit will not happen from now on. If the outcome of an earlier attempt was unknown, that attempt
   * may have been committed. Read the records to find out.
   */
  readonly result: OwnedResult;
  readonly revision: number;
}

/** Options of a commit that is conditional on a record of this node. */
export interface OwnedCommitOptions {
  /** Rewrites the node's own record in the same commit, so that commits which depend on its older revision are refused. */
  readonly rewrite?: boolean | ((value: string) => string) | undefined;
  /** How long a commit with an unknown outcome is retried; default 30 s. The caller then gets the last error. */
  readonly timeoutMs?: number | undefined;
}

export class OwnRecord {
  readonly #controlStore: ControlStore;
  readonly #retries: CommitRetries;
  readonly #isOurs: (entry: Entry) => boolean;
  #entry: Entry;

  /** @param isOurs whether the record, as it is now, still belongs to this node. */
  constructor(
    controlStore: ControlStore,
    retries: CommitRetries,
    entry: Entry,
    isOurs: (entry: Entry) => boolean,
  ) {
    this.#controlStore = controlStore;
    this.#retries = retries;
    this.#entry = entry;
    this.#isOurs = isOurs;
  }

  /** The record as this node last saw it. */
  get entry(): Entry {
    return this.#entry;
  }

  /** Commits if the conditions of `commit` hold and the record still belongs to this node. Retries a commit that got no response. */
  commit(
    commit: Commit,
    done: Done<OwnedCommit>,
    { rewrite = false, timeoutMs = 30_000 }: OwnedCommitOptions = {},
  ): void {
    const giveUpMs = this.#retries.clock.nowMs() + timeoutMs;
    const retryLater = (error: ClusterError, attempt: () => void): void =>
      this.#retries.schedule(error, giveUpMs, attempt, done);
    const send = (): void => {
      const { key, revision } = this.#entry;
      // Another commit of this node has released the record while this commit waited for its retry.
      if (!this.#isOurs(this.#entry)) return done({ ok: true, value: { result: 'lost', revision } });
      const value = typeof rewrite === 'function' ? rewrite(this.#entry.value) : this.#entry.value;
      const owned: Commit = {
        if: [...commit.if, { key, revision }],
        put: rewrite !== false ? [...commit.put, { key, value }] : commit.put,
        remove: commit.remove,
      };
      this.#controlStore.commit(owned, (outcome) => {
        if (!outcome.ok) return retryLater(outcome.error, send);
        if (!outcome.value.committed) return findWhyRefused(outcome.value, revision);
        const { revision: committedAt } = outcome.value;
        if (rewrite && committedAt > this.#entry.revision)
          this.#entry = { key, value, revision: committedAt };
        done({ ok: true, value: { result: 'committed', revision: committedAt } });
      });
    };
    const findWhyRefused = (refusal: CommitResult, requiredRevision: number): void =>
      this.#controlStore.read([this.#entry.key], (outcome) => {
        if (!outcome.ok) return retryLater(outcome.error, () => findWhyRefused(refusal, requiredRevision));
        const { revision, entries } = outcome.value;
        const [now] = entries;
        if (now === undefined || !this.#isOurs(now))
          return done({ ok: true, value: { result: 'lost', revision } });
        if (now.revision > this.#entry.revision) this.#entry = now;
        if (now.revision !== requiredRevision) return send();
        done({ ok: true, value: { result: 'refused', revision: refusal.revision } });
      });
    send();
  }
}
