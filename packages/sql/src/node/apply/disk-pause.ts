/** Tracks whether this replica is paused for lack of disk space or file descriptors. It resumes by itself. */
import { type Clock, type ClusterError, diskError } from '@cluster/core';
import { describeShortage } from '../files/descriptor-needs.ts';
import { describeFailure } from '../files/descriptor-shortage.ts';
import type { NodeResources } from '../node-resources.ts';
import { full } from '../sqlite/node-failures.ts';
import { sleep } from '../ports.ts';

const retryMs = 500;

type Listener = (error: ClusterError | null, isPaused?: boolean) => void;

export class DiskPause {
  readonly #dir: string;
  readonly #clock: Clock;
  readonly #node: Pick<NodeResources, 'shardCount'>;
  readonly #listeners = new Set<Listener>();
  #error: ClusterError | null = null;
  #isUsedUp = false;

  constructor(dir: string, clock: Clock, node: Pick<NodeResources, 'shardCount'>) {
    this.#node = node;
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

  /**
   * Retries a step while it fails for such a reason.
   * @param isOpen whether the database is still in use.
   * @param only the one shortage after which a retry is safe.
   */
  async retry<T>(
    step: () => Promise<T> | T,
    isOpen: () => boolean,
    only?: 'DISK_TOO_MANY_FILES',
  ): Promise<T> {
    let hasPaused = false;
    try {
      for (;;) {
        try {
          return await step();
        } catch (error) {
          const code = this.#shortageOf(error)?.code;
          if (code === undefined || code !== (only ?? code) || !isOpen()) throw error;
          hasPaused = true;
          this.report(error);
          await sleep(this.#clock, retryMs);
          // The directory may have another owner by now.
          if (!isOpen()) throw error;
        }
      }
    } finally {
      if (hasPaused) this.report(null);
    }
  }

  /** Failures of the writer thread arrive as text. */
  #shortageOf(failure: unknown): ClusterError | null {
    const text = describeFailure(failure);
    const paused = `The database in ${this.#dir} is paused`;
    if (text.includes(full) || /\b(?:ENOSPC|EDQUOT)\b/.test(text))
      return diskError('DISK_FULL', `${paused}, because its disk is full.`, failure);
    const shortage = describeShortage(text, this.#node.shardCount);
    return shortage === null
      ? null
      : diskError('DISK_TOO_MANY_FILES', `${paused}, because ${shortage}.`, failure);
  }
}
