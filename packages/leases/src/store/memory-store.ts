/** An in-memory control store, for tests and for a single node without persistence. */
import type { ClusterError, Done, Outcome } from '@cluster/core';
import { asClusterError } from '@cluster/core/support';
import { leasesError } from '../errors.ts';
import {
  type Cancellable,
  checkCommit,
  type Commit,
  type CommitResult,
  type ControlStore,
  type News,
  recordLimits,
  type Snapshot,
} from './control-store.ts';
import { Records } from './records.ts';

interface Watcher {
  revision: number;
  readonly listener: (news: News) => void;
}

/** One map, and a {@link ControlStore} for each node that uses it. */
export class MemoryStore {
  readonly records: Records;
  /** While false, calls fail as they do with a store that has lost its quorum. */
  isUp = true;
  readonly #watchers = new Set<Watcher>();
  #revision = 0;

  constructor(records: Records = new Records()) {
    this.records = records;
    this.#revision = records.revision;
  }

  /** Call after replacing `records`. The store continues from their revision. */
  restart(): void {
    this.#revision = this.records.revision;
    this.tellWatchers();
  }

  controlStore(): ControlStore {
    const own = new Set<Watcher>();
    return {
      read: (spans, done) => done(this.#read(spans)),
      commit: (commit, done) => this.#commit(commit, done),
      watch: (revision, listener) => this.#watch(own, { revision, listener }),
      leader: () => null,
      stop: (done) => {
        for (const watcher of own) this.#watchers.delete(watcher);
        done({ ok: true, value: undefined });
      },
    };
  }

  /** Delivers pending changes to watchers. Each commit calls it. */
  tellWatchers(): void {
    for (const watcher of this.#watchers) {
      if (!this.isUp) return;
      const news = this.records.since(watcher.revision);
      if (news === null) continue;
      if (news.type === 'reset') this.#watchers.delete(watcher);
      else watcher.revision = news.revision;
      watcher.listener(news);
    }
  }

  #read(spans: readonly string[]): Outcome<Snapshot> {
    if (!this.isUp) return { ok: false, error: unavailable() };
    return { ok: true, value: this.records.read(spans) };
  }

  #commit(commit: Commit, done: Done<CommitResult>): void {
    try {
      checkCommit(commit);
    } catch (error) {
      return done({ ok: false, error: asClusterError(error) });
    }
    if (!this.isUp) return done({ ok: false, error: unavailable() });
    const revision = ++this.#revision;
    const verdict = this.records.commit(revision, commit);
    if (verdict === 'full') {
      const error = leasesError(
        'MANAGER_RECORDS_LIMIT',
        `The control store is full (limit: ${recordLimits.totalBytesMax} bytes).`,
        { retry: 'safe' },
      );
      return done({ ok: false, error });
    }
    done({ ok: true, value: { committed: verdict === 'committed', revision } });
    this.tellWatchers();
  }

  #watch(own: Set<Watcher>, watcher: Watcher): Cancellable {
    own.add(watcher);
    this.#watchers.add(watcher);
    queueMicrotask(() => this.tellWatchers());
    return {
      cancel: () => {
        own.delete(watcher);
        this.#watchers.delete(watcher);
      },
    };
  }
}

const unavailable = (): ClusterError =>
  leasesError('MANAGER_RECORDS_UNAVAILABLE', 'The control store is unavailable.', {
    retry: 'unsafe',
  });
