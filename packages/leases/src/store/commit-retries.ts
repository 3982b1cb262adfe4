/** The retries of an owner's commits. They outlast its record: a commit of a lease that has ended is retried until it has an outcome. */
import type { Clock, ClusterError, Done, TimerHandle } from '@cluster/core';
import { leasesError } from '../errors.ts';

const pauseMs = 100;

export class CommitRetries {
  readonly clock: Clock;
  /** The waiting callers, by the timers of their next attempts. */
  readonly #waiting = new Map<TimerHandle, Done<never>>();
  #isStopped = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Runs the next attempt after a pause, or else gives the caller an error. */
  schedule(error: ClusterError, giveUpMs: number, attempt: () => void, done: Done<never>): void {
    if (this.#isStopped) return done({ ok: false, error: stopped() });
    if (error.retry === 'useless' || this.clock.nowMs() >= giveUpMs) return done({ ok: false, error });
    const timer = this.clock.setTimer(pauseMs, () => {
      this.#waiting.delete(timer);
      attempt();
    });
    this.#waiting.set(timer, done);
  }

  /** Callers that wait for a retry get an error. */
  stop(): void {
    this.#isStopped = true;
    for (const [timer, done] of this.#waiting) {
      timer.cancel();
      done({ ok: false, error: stopped() });
    }
    this.#waiting.clear();
  }
}

const stopped = (): ClusterError =>
  leasesError('MANAGER_STOPPED', 'This node stopped before the control store responded.', {
    retry: 'unsafe',
  });
