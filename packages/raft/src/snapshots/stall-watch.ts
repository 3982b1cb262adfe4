/**
 * Detects a snapshot or flush that makes no progress. The call is only reported, never cancelled: it may be slow without showing it, and
 * its retry would then be cancelled too.
 */
import type { Clock, Done, Logger, TimerHandle } from '@cluster/core';
import { formatDuration } from '@cluster/core/support';
import type { RaftStatus } from '../api.ts';

const stalledAfterMs = 60_000;
const pollMs = 5000;

interface WatchedCall {
  readonly name: string;
  readonly readProgress: () => unknown;
  progress: unknown;
  /** Counted in polls, so that a suspended process does not blame its state machine. */
  idleMs: number;
  timer: TimerHandle | null;
}

export class StallWatch {
  readonly #clock: Clock;
  readonly #log: Logger['log'];
  readonly #calls = new Set<WatchedCall>();
  #isStopped = false;

  constructor(clock: Clock, log: Logger['log']) {
    this.#clock = clock;
    this.#log = log;
  }

  get current(): RaftStatus['snapshotStall'] {
    for (const { name, idleMs } of this.#calls) if (idleMs >= stalledAfterMs) return { call: name, idleMs };
    return undefined;
  }

  /**
   * Watches a call that begins now.
   *
   * @param readProgress returns another value whenever the call has advanced.
   * @returns the callback of that call.
   */
  watch<T>(name: string, done: Done<T>, readProgress: () => unknown = () => 0): Done<T> {
    if (this.#isStopped) return done;
    const call: WatchedCall = { name, readProgress, progress: readProgress(), idleMs: 0, timer: null };
    this.#calls.add(call);
    this.#schedule(call);
    return (outcome) => {
      call.timer?.cancel();
      if (this.#calls.delete(call)) this.#advanced(call);
      done(outcome);
    };
  }

  stop(): void {
    this.#isStopped = true;
    for (const { timer } of this.#calls) timer?.cancel();
    this.#calls.clear();
  }

  #schedule(call: WatchedCall): void {
    call.timer = this.#clock.setTimer(pollMs, () => {
      this.#schedule(call);
      const before = call.progress;
      call.progress = call.readProgress();
      if (!Object.is(call.progress, before)) return this.#advanced(call);
      call.idleMs += pollMs;
      if (call.idleMs === stalledAfterMs)
        this.#log(
          'warn',
          `state machine snapshot or flush has made no progress for ${formatDuration(stalledAfterMs, 's')}: the Raft log is not compacted, and no snapshot is sent`,
          { call: call.name },
        );
    });
  }

  #advanced(call: WatchedCall): void {
    if (call.idleMs >= stalledAfterMs)
      this.#log('info', 'state machine snapshot or flush is no longer stalled', { call: call.name });
    call.idleMs = 0;
  }
}
