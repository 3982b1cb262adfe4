/**
 * A node's view of the control store: all records except those of transactions, kept up to date by a watch. Each node has one view,
 * which all its parts use.
 */
import type { Clock, ClusterError, Logger, TimerHandle } from '@cluster/core';
import { asClusterError, callUser } from '@cluster/core/support';
import type { Cancellable, ControlStore, Entry, News } from './control-store.ts';
import { claimRecord, nodeLeaseRecord, onceRecord, type RecordKind, type RecordOf } from './keys.ts';

/** The kinds that are cached. There may be many transactions, lock claims and keys of `once()`. */
const followed = ['format', 'steward', 'life/', 'slot/', 'failover/', 'restart', 'revoked/'];
const pauseMs = 200;

/** False for lock claims and the keys of `once()`. */
export const isCached = (key: string): boolean =>
  claimRecord.nameOf(key) === null && onceRecord.nameOf(key) === null;

/** A record with its revision. */
export interface Held<T> {
  readonly value: T;
  readonly revision: number;
}

/** Receives the changed keys, and which of them were removed. */
export type RecordsListener = (keys: ReadonlySet<string>, removed: ReadonlySet<string>) => void;

/** Options of {@link RecordsView}. */
export interface RecordsViewOptions {
  readonly controlStore: ControlStore;
  readonly clock: Clock;
  /** Receives the rejections of `async` listeners. */
  readonly logger?: Logger | undefined;
  /** Called once, when a part of this node needs the control store. */
  readonly onStart?: (() => void) | undefined;
  /** Called when a full read shows an older version of a record than the view has. */
  readonly onRolledBack?: (() => void) | undefined;
  /** The view treats an unreadable record as absent. The conditions of commits still keep the record from being overwritten. */
  readonly onUnreadable: (error: ClusterError) => void;
}

/** A local cache of the control store, kept current by a watch. */
export class RecordsView {
  readonly #options: RecordsViewOptions;
  readonly #listeners = new Set<RecordsListener>();
  readonly #eventListeners = new Set<(event: News) => void>();
  /** The decoded records of each kind that was asked for. */
  readonly #held = new Map<RecordKind, Map<string, Held<unknown>>>();
  #entries = new Map<string, Entry>();
  #watch: Cancellable | null = null;
  #retryTimer: TimerHandle | null = null;
  #revision = 0;
  #isKnown = false;
  #isStarted = false;
  #isStopped = false;
  /** Number of the latest read, to recognize responses to earlier reads. */
  #attempt = 0;
  /** How often the store was replaced. Revisions are comparable only while it stays the same. @internal */
  restarts = 0;

  constructor(options: RecordsViewOptions) {
    this.#options = options;
  }

  /** Every change up to this revision is known. 0: the first read has not been answered, or no record was ever written. */
  get revision(): number {
    return this.#revision;
  }

  /** Whether the control store has been read. */
  get isKnown(): boolean {
    return this.#isKnown;
  }

  /**
   * Called by each part that needs the control store. Before the first call this node does not read it. Idempotent; without effect
   * after `stop`.
   */
  start(): void {
    if (this.#isStarted || this.#isStopped) return;
    this.#isStarted = true;
    this.#options.onStart?.();
    this.#read();
  }

  stop(): void {
    this.#isStopped = true;
    this.#retryTimer?.cancel();
    this.#watch?.cancel();
    this.#watch = null;
  }

  /** The control store has been replaced: re-reads all records. */
  restart(): void {
    if (!this.#isStarted || this.#isStopped) return;
    this.restarts++;
    this.#revision = 0;
    this.#isKnown = false;
    for (const [key, entry] of this.#entries) this.#entries.set(key, { ...entry, revision: -1 });
    this.#read();
  }

  get<K extends RecordKind>(kind: K, name: string | number = ''): Held<RecordOf<K>> | undefined {
    return this.#kind(kind).get(String(name)) as Held<RecordOf<K>> | undefined;
  }

  /** All of a kind, by name. */
  all<K extends RecordKind>(kind: K): ReadonlyMap<string, Held<RecordOf<K>>> {
    return this.#kind(kind) as ReadonlyMap<string, Held<RecordOf<K>>>;
  }

  /** Whether this lease has not ended, as far as this node knows. */
  stands(lease: string | null): boolean {
    if (lease === null) return false;
    const record = this.get(nodeLeaseRecord, lease.slice(0, lease.lastIndexOf('.')));
    return record !== undefined && record.value.id === lease && !record.value.ended;
  }

  /**
   * Calls the listener with the changed keys after each change, and after the first read even if it is empty. Lock
   * claims can be numerous and are not cached: the listener gets their changed keys, and their prefix after each full
   * read.
   */
  onChange(listener: RecordsListener): Cancellable {
    this.#listeners.add(listener);
    return { cancel: () => void this.#listeners.delete(listener) };
  }

  /**
   * Calls the listener with each watch event, for records that are not cached. It gets `reset` after each full read,
   * because changes may have been missed.
   */
  onEvent(listener: (event: News) => void): Cancellable {
    this.#eventListeners.add(listener);
    return { cancel: () => void this.#eventListeners.delete(listener) };
  }

  #kind(kind: RecordKind): Map<string, Held<unknown>> {
    let held = this.#held.get(kind);
    if (held === undefined) {
      this.#held.set(kind, (held = new Map()));
      for (const key of this.#entries.keys()) this.#decode(kind, held, key);
    }
    return held;
  }

  #read(): void {
    const attempt = ++this.#attempt;
    const isOutdated = (): boolean => this.#isStopped || attempt !== this.#attempt;
    this.#retryTimer?.cancel();
    this.#watch?.cancel();
    const { controlStore, clock } = this.#options;
    controlStore.read(followed, (outcome) => {
      if (isOutdated()) return;
      if (!outcome.ok) {
        this.#retryTimer = clock.setTimer(pauseMs, () => {
          if (!isOutdated()) this.#read();
        });
        return;
      }
      const { revision, entries } = outcome.value;
      const before = this.#entries;
      // The revision of the whole store may have caught up since a rollback.
      if (entries.some((entry) => entry.revision < (before.get(entry.key)?.revision ?? 0)))
        this.#options.onRolledBack?.();
      if (isOutdated()) return;
      this.#entries = new Map(entries.map((entry) => [entry.key, entry]));
      const removed = new Set([...before.keys()].filter((key) => !this.#entries.has(key)));
      const changed = new Set<string>([claimRecord.prefix, ...removed]);
      for (const { key, revision: at } of entries) if (before.get(key)?.revision !== at) changed.add(key);
      this.#revision = revision;
      this.#isKnown = true;
      for (const listener of this.#eventListeners) listener({ type: 'reset' });
      this.#notify(changed, removed);
      if (!isOutdated()) this.#watch = controlStore.watch(revision, (news) => this.#applyWatchEvent(news));
    });
  }

  #applyWatchEvent(news: News): void {
    if (this.#isStopped) return;
    if (news.type === 'reset') return this.#read();
    for (const listener of this.#eventListeners) listener(news);
    const changed = new Set<string>();
    const removed = new Set<string>();
    for (const { key, value, revision } of news.changes) {
      changed.add(key);
      if (value === null) {
        removed.add(key);
        this.#entries.delete(key);
      } else {
        removed.delete(key);
        if (isCached(key)) this.#entries.set(key, { key, value, revision });
      }
    }
    this.#revision = news.revision;
    this.#notify(changed, removed);
  }

  #notify(changed: ReadonlySet<string>, removed: ReadonlySet<string>): void {
    for (const [kind, held] of this.#held) for (const key of changed) this.#decode(kind, held, key);
    for (const listener of this.#listeners) {
      // The engines are listeners too, so a synchronous throw must reach the caller.
      const result: unknown = listener(changed, removed);
      callUser(this.#options.logger, 'records listener', () => result);
    }
  }

  #decode(kind: RecordKind, held: Map<string, Held<unknown>>, key: string): void {
    const name = kind.nameOf(key);
    if (name === null) return;
    held.delete(name);
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    try {
      held.set(name, { value: kind.decode(entry), revision: entry.revision });
    } catch (error) {
      this.#options.onUnreadable(asClusterError(error));
    }
  }
}
