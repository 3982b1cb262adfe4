/** Tracks whether this replica is paused for lack of disk space or file descriptors. It resumes by itself. */
import { type Clock, type ClusterError, describeError, diskError } from '@cluster/core';
import { full } from '../sqlite/node-failures.ts';
import { sleep } from '../ports.ts';

const retryMs = 500;

type Listener = (error: ClusterError | null, isPaused?: boolean) => void;

export class DiskPause {
  readonly #dir: string;
  readonly #clock: Clock;
  readonly #listeners = new Set<Listener>();
  #error: ClusterError | null = null;
  #isUsedUp = false;

  constructor(dir: string, clock: Clock) {
    this.#clock = clock;
    this.#dir = dir;
  }

  /** Null: it is not paused. */
  get error(): ClusterError | null {
    return this.#error;
  }

  listen(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** @param failure of the last attempt; null: it has succeeded. @returns whether that is a reason to pause. */
  report(failure: unknown): boolean {
    const error = failure === null ? null : this.#shortageOf(failure);
    if (error?.code === this.#error?.code) return error !== null;
    this.#error = error;
    for (const listener of this.#listeners) listener(error);
    return error !== null;
  }

  /** @param isUsedUp whether only the space reserved for the Raft log is left. The replica is not paused then, but rejects new writes. */
  reportUsedUp(isUsedUp: boolean): void {
    if (isUsedUp === this.#isUsedUp) return;
    this.#isUsedUp = isUsedUp;
    const message = `The database in ${this.#dir} rejects writes, because its disk is full.`;
    for (const listener of this.#listeners)
      listener(isUsedUp ? diskError('DISK_FULL', message) : null, false);
  }

  /** Retries a step while it fails for such a reason. @param isOpen whether the database is still in use. */
  async retry<T>(step: () => Promise<T> | T, isOpen: () => boolean): Promise<T> {
    try {
      for (;;) {
        try {
          return await step();
        } catch (error) {
          if (!this.report(error) || !isOpen()) throw error;
        }
        await sleep(this.#clock, retryMs);
      }
    } finally {
      this.report(null);
    }
  }

  /** Failures of the writer thread arrive as text. */
  #shortageOf(failure: unknown): ClusterError | null {
    const text = describeError(failure);
    const paused = `The database in ${this.#dir} is paused`;
    if (text.includes(full) || /\b(?:ENOSPC|EDQUOT)\b/.test(text))
      return diskError('DISK_FULL', `${paused}, because its disk is full.`, failure);
    if (/\b(?:EMFILE|ENFILE)\b/.test(text))
      return diskError(
        'DISK_TOO_MANY_FILES',
        `${paused}, because the process has no free file descriptor.`,
        failure,
      );
    return null;
  }
}
