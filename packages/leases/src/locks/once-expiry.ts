/**
 * Removes the expired keys of `once()`. Every node that calls `once()` does so, because standalone locks have no lease controller.
 *
 * Expiry is a time of day, so that it survives restarts. A record is removed only if the previous sweep saw it too. So even a wall clock
 * that is far ahead cannot make a key expire within `sweepMs`.
 */
import type { Clock, TimerHandle, WallClock } from '@cluster/core';
import * as z from 'zod';
import { type ControlStore, type Entry, recordLimits, type Snapshot } from '../store/control-store.ts';
import { RecordKind } from '../store/keys.ts';

/** `once/<name>/<key>.`: the call that runs the job, and the time of day until which the key is kept. Older releases ignore these records. */
export const onceRecord = new RecordKind('once/', z.looseObject({ by: z.string(), until: z.number() }));

export interface OnceExpiryOptions {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly controlStore: Pick<ControlStore, 'read' | 'commit'>;
  readonly sweepMs?: number | undefined;
}

/** A sweep reads all keys, so it is repeated less often if there are more than this. */
const keysPerPeriod = 6000;

export class OnceExpiry {
  readonly #options: OnceExpiryOptions;
  readonly #sweepMs: number;
  #timer: TimerHandle | null = null;
  #previousRevision = 0;
  /** Whether a key was claimed since the last sweep began. */
  #isUsed = false;
  #isPermanent = false;
  #isStopped = false;

  constructor(options: OnceExpiryOptions) {
    this.#options = options;
    this.#sweepMs = options.sweepMs ?? 60_000;
  }

  /** Sweeps periodically, until no key is left. @param isPermanent continues even then, until {@link stop}. */
  start(isPermanent = false): void {
    this.#isUsed = true;
    this.#isPermanent ||= isPermanent;
    if (this.#timer === null) this.#sweepLater(0);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #sweepLater(keys: number): void {
    if (this.#isStopped) return;
    const { clock, controlStore } = this.#options;
    this.#timer = clock.setTimer(this.#sweepMs * Math.max(1, keys / keysPerPeriod), () => {
      this.#isUsed = false;
      controlStore.read([onceRecord.prefix], (outcome) =>
        outcome.ok ? this.#sweep(outcome.value) : this.#sweepLater(keys),
      );
    });
  }

  #sweep({ revision, entries }: Snapshot): void {
    const nowMs = this.#options.wallClock.nowMs();
    const isExpired = (entry: Entry): boolean =>
      entry.revision <= this.#previousRevision && (onceRecord.tryDecode(entry)?.until ?? Infinity) < nowMs;
    this.#remove(entries.filter(isExpired));
    this.#previousRevision = revision;
    if (entries.length > 0 || this.#isUsed || this.#isPermanent) this.#sweepLater(entries.length);
    else this.#timer = null;
  }

  /** Conditional, because a key may have been removed and claimed again. After a refusal, another node is sweeping. */
  #remove(expired: Entry[]): void {
    const batch = expired
      .splice(0, recordLimits.conditionsMax)
      .map(({ key, revision }) => ({ key, revision }));
    if (batch.length === 0 || this.#isStopped) return;
    this.#options.controlStore.commit(
      { if: batch, put: [], remove: batch.map(({ key }) => key) },
      (outcome) => {
        if (outcome.ok && outcome.value.committed) this.#remove(expired);
      },
    );
  }
}
