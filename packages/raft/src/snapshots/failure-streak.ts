import type { RaftStatus } from '../api.ts';

/** A snapshot that the log or a follower needs is retried within seconds. One for a backup is not, so its failure has to expire. */
const expiryMs = 60_000;

/** Counts consecutive failures of snapshots and flushes. */
export class FailureStreak {
  #failures: RaftStatus['snapshotFailures'];
  #lastMs = 0;

  current(nowMs: number): RaftStatus['snapshotFailures'] {
    return nowMs - this.#lastMs < expiryMs ? this.#failures : undefined;
  }

  /** @returns the number of consecutive failures. */
  add(reason: string, nowMs: number): number {
    this.#failures = { count: (this.current(nowMs)?.count ?? 0) + 1, reason };
    this.#lastMs = nowMs;
    return this.#failures.count;
  }

  end(): void {
    this.#failures = undefined;
  }
}
