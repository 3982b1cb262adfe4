/**
 * Removes the expired keys of `once()`. Every node that calls `once()` does so, because standalone locks have no lease controller. In a
 * cluster the leader of the control store does so too: the callers may be gone, or unable to read that many keys in one message.
 *
 * The node reads all keys once, and then follows the watch that it has anyway. A sweep therefore reads nothing, and runs at the same
 * interval however many keys there are.
 *
 * Expiry is a time of day, so that it survives restarts. A key is removed only after this node has known it for `sweepMs`, by its
 * monotonic clock. So even a wall clock that is far ahead cannot make a key expire sooner than that.
 */
import type { Clock, TimerHandle, WallClock } from '@cluster/core';
import {
  type Cancellable,
  type Change,
  type Condition,
  type ControlStore,
  recordLimits,
  type Snapshot,
} from '../store/control-store.ts';
import { onceRecord } from '../store/keys.ts';
import type { RecordsView } from '../store/records-view.ts';

export interface OnceExpiryOptions {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly controlStore: Pick<ControlStore, 'read' | 'commit'>;
  readonly records: Pick<RecordsView, 'onEvent'>;
  readonly sweepMs?: number | undefined;
}

interface KnownKey {
  readonly revision: number;
  /** The time of day until which it is kept. */
  readonly until: number;
  /** When this node first saw this revision. */
  readonly seenMs: number;
}

/** Enough to remove keys faster than several nodes can claim them, whatever the latency of the store. */
const commitsInFlightMax = 8;

export class OnceExpiry {
  readonly #options: OnceExpiryOptions;
  readonly #sweepMs: number;
  #keys = new Map<string, KnownKey>();
  #watch: Cancellable | null = null;
  #timer: TimerHandle | null = null;
  /** The store may have keys that the watch has not reported. */
  #needsRead = true;
  /** The changes since the read in flight began. Null: there is no such read. */
  #changedMeanwhile: Change[] | null = null;
  /** The revision of the last read. The watch may still report older changes. */
  #readRevision = 0;
  #isStopped = false;

  constructor(options: OnceExpiryOptions) {
    this.#options = options;
    this.#sweepMs = options.sweepMs ?? 60_000;
  }

  /** Idempotent. */
  start(): void {
    if (this.#watch !== null || this.#isStopped) return;
    this.#watch = this.#options.records.onEvent((event) => {
      if (event.type === 'changes') for (const change of event.changes) this.#apply(change);
      else {
        // The control store may have been replaced by one with lower revisions.
        this.#needsRead = true;
        this.#changedMeanwhile = null;
        this.#readRevision = 0;
      }
      this.#sweepLater();
    });
    this.#sweepLater();
  }

  stop(): void {
    this.#isStopped = true;
    this.#watch?.cancel();
    this.#timer?.cancel();
  }

  #apply(change: Change, known: ReadonlyMap<string, KnownKey> = this.#keys): void {
    const { key, value, revision } = change;
    if (onceRecord.nameOf(key) === null || revision <= this.#readRevision) return;
    this.#changedMeanwhile?.push(change);
    if (value === null) return void this.#keys.delete(key);
    const until = onceRecord.tryDecode({ key, value })?.until ?? Infinity;
    const last = known.get(key);
    const isSame = last?.revision === revision && last.until === until;
    this.#keys.set(key, isSame ? last : { revision, until, seenMs: this.#options.clock.nowMs() });
  }

  #sweepLater(): void {
    if (this.#timer !== null || this.#isStopped || (this.#keys.size === 0 && !this.#needsRead)) return;
    this.#timer = this.#options.clock.setTimer(this.#sweepMs, () => {
      this.#timer = null;
      this.#sweepLater();
      if (this.#needsRead && this.#changedMeanwhile === null) this.#read();
      this.#remove(this.#expired());
    });
  }

  #read(): void {
    const changes: Change[] = (this.#changedMeanwhile = []);
    this.#options.controlStore.read([onceRecord.prefix], (outcome) => {
      if (changes !== this.#changedMeanwhile) return;
      this.#changedMeanwhile = null;
      if (outcome.ok) this.#replaceKeys(outcome.value, changes);
    });
  }

  #replaceKeys({ revision, entries }: Snapshot, later: readonly Change[]): void {
    const known = this.#keys;
    this.#keys = new Map();
    for (const entry of entries) this.#apply(entry, known);
    this.#readRevision = revision;
    this.#needsRead = false;
    for (const change of later) this.#apply(change, known);
  }

  /** Lazy, so that it skips the keys that other nodes remove meanwhile. */
  *#expired(): Generator<Condition[], undefined> {
    const { clock, wallClock } = this.#options;
    const [seenBeforeMs, timeOfDay] = [clock.nowMs() - this.#sweepMs, wallClock.nowMs()];
    let batch: Condition[] = [];
    for (const [key, { revision, until, seenMs }] of this.#keys) {
      if (seenMs > seenBeforeMs || until >= timeOfDay) continue;
      if (batch.push({ key, revision }) < recordLimits.conditionsMax) continue;
      yield batch;
      batch = [];
    }
    if (batch.length > 0) yield batch;
  }

  /** Conditional, because a key may have been removed and claimed again. A refusal means that another node is sweeping. */
  #remove(batches: Iterator<Condition[], undefined>, credit = commitsInFlightMax): void {
    // A loop and not recursion, because a store may respond synchronously.
    let isLooping = true;
    for (; credit > 0 && !this.#isStopped; credit--) {
      const { value: batch } = batches.next();
      if (batch === undefined) break;
      const removal = { if: batch, put: [], remove: batch.map(({ key }) => key) };
      this.#options.controlStore.commit(removal, (outcome) => {
        if (!outcome.ok || !outcome.value.committed) return;
        if (isLooping) credit++;
        else this.#remove(batches, 1);
      });
    }
    isLooping = false;
  }
}
