/**
 * The total rate limit for the snapshots that several replicas send. Chunks wait in one FIFO queue before they are read from the disk.
 * Each transfer has at most one chunk in it, so a new transfer never waits for another to finish.
 */
import type { Clock, TimerHandle } from '@cluster/core';
import { calls } from '../arguments.ts';

interface QueuedChunk {
  /** The time that the chunk takes at the rate limit. */
  readonly costMs: number;
  readonly send: () => void;
}

/** Enforces `snapshotBytesPerSecondTotalMax` over all replicas that have it as their port `snapshotLimiter`. */
export class SnapshotRateLimiter {
  readonly #clock: Clock;
  readonly #queue = new Set<QueuedChunk>();
  /** When the next chunk may be sent. */
  #nextMs = -Infinity;
  /** Set while chunks wait. */
  #timer: TimerHandle | null = null;

  /** @throws ClusterError `RAFT_ARGUMENT_INVALID` */
  constructor(clock: Clock) {
    calls.check('SnapshotRateLimiter', { clock });
    this.#clock = clock;
  }

  /** Calls `send` as soon as the limit allows, possibly before it returns. Replicas call it. @returns a handle that drops the chunk. */
  schedule(bytes: number, bytesPerSecond: number, send: () => void): TimerHandle {
    const chunk = { costMs: (bytes * 1000) / bytesPerSecond, send };
    // Idle time earns no burst.
    if (this.#queue.size === 0) this.#nextMs = Math.max(this.#nextMs, this.#clock.nowMs());
    this.#queue.add(chunk);
    this.#sendDue();
    return {
      cancel: () => {
        if (!this.#queue.delete(chunk) || this.#queue.size > 0) return;
        this.#timer?.cancel();
        this.#timer = null;
      },
    };
  }

  #sendDue(): void {
    for (const chunk of this.#queue) {
      if (this.#timer !== null) return;
      const waitMs = this.#nextMs - this.#clock.nowMs();
      if (waitMs > 0) {
        this.#timer = this.#clock.setTimer(Math.ceil(waitMs), () => {
          this.#timer = null;
          this.#sendDue();
        });
        return;
      }
      this.#queue.delete(chunk);
      // Counted from the due time, so that late timers do not lower the rate.
      this.#nextMs += chunk.costMs;
      chunk.send();
    }
  }
}
