/** Waits out a full disk or a lack of file descriptors, for operations that are safe to retry. A failed flush never is. */
import { type Clock, ClusterError } from '@cluster/core';
import { type Task, wait } from '@cluster/core/support';

const retryMs = 250;

/** Lets storage wait for disk space and file descriptors. Without it, the Raft log fails when it lacks them. */
export interface DiskWatch {
  readonly clock: Clock;
  /** Called with the cause whenever an attempt fails, and with null when the task has succeeded or ended. */
  readonly onProblem: (task: 'log' | 'snapshot', error: ClusterError | null) => void;
}

export const isShortage = (error: unknown): error is ClusterError =>
  ClusterError.is(error) && (error.code === 'DISK_FULL' || error.code === 'DISK_TOO_MANY_FILES');

export class DiskRetry {
  readonly #watch: DiskWatch | undefined;
  readonly #task: 'log' | 'snapshot';
  readonly #waiting = new Set<() => void>();
  #isOn = false;

  constructor(watch: DiskWatch | undefined, task: 'log' | 'snapshot') {
    this.#watch = watch;
    this.#task = task;
  }

  /** Until this call, errors are thrown, so that a start fails and does not hang. */
  start(): void {
    this.#isOn = true;
  }

  /** The operations that wait fail with their error. */
  stop(): void {
    this.#isOn = false;
    for (const resume of this.#waiting) resume();
  }

  /** For an operation that flushes nothing. */
  *run<T>(attempt: () => Task<T>): Task<T> {
    return yield* this.#retry(attempt, isShortage);
  }

  /** For an operation that opens a file and flushes it. Only the first step can lack a descriptor. */
  *flush(attempt: () => Task<void>): Task<void> {
    yield* this.#retry(attempt, (error) => error.code === 'DISK_TOO_MANY_FILES');
  }

  *#retry<T>(attempt: () => Task<T>, mayRetry: (error: ClusterError) => boolean): Task<T> {
    const watch = this.#watch;
    let hasFailed = false;
    try {
      for (;;) {
        try {
          return yield* attempt();
        } catch (error) {
          if (watch === undefined || !this.#isOn || !ClusterError.is(error) || !mayRetry(error)) throw error;
          hasFailed = true;
          watch.onProblem(this.#task, error);
          yield* this.#pause(watch.clock);
        }
      }
    } finally {
      if (hasFailed) watch?.onProblem(this.#task, null);
    }
  }

  #pause(clock: Clock): Task<void> {
    return wait<void>((done) => {
      const resume = (): void => {
        timer.cancel();
        this.#waiting.delete(resume);
        done({ ok: true, value: undefined });
      };
      const timer = clock.setTimer(retryMs, resume);
      this.#waiting.add(resume);
    });
  }
}
