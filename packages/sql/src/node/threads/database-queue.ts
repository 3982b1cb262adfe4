/** The requests that wait for a pool of a node. Databases are served round-robin, and so are the callers of each. */
import { FairQueue, type Priority } from '@cluster/core/support';
import type { SharedFile } from './shared-thread.ts';

export class DatabaseQueue<T extends { readonly sinceMs: number }> {
  /** The database to be served next comes first. None is empty. */
  readonly #queues = new Map<SharedFile, FairQueue<T>>();

  get files(): SharedFile[] {
    return [...this.#queues.keys()];
  }

  sizeOf(file: SharedFile): number {
    return this.#queues.get(file)?.size ?? 0;
  }

  /** When the oldest request of a database began to wait; Infinity if it has none. */
  oldestMs(file: SharedFile): number {
    let oldestMs = Infinity;
    for (const { sinceMs } of this.#queues.get(file)?.heads() ?? []) oldestMs = Math.min(oldestMs, sinceMs);
    return oldestMs;
  }

  push(file: SharedFile, caller: string, item: T, priority?: Priority): void {
    const queue = this.#queues.get(file) ?? new FairQueue<T>();
    queue.push(caller, item, priority);
    this.#queues.set(file, queue);
  }

  /** Takes the next request that may be served now. Skipped ones keep their position. */
  shift(isReady: (item: T) => boolean): T | undefined {
    for (const [file, queue] of this.#queues) {
      const item = queue.shift(undefined, isReady);
      if (item === undefined) continue;
      this.#queues.delete(file);
      if (queue.size > 0) this.#queues.set(file, queue);
      return item;
    }
    return undefined;
  }

  /** @returns false if it is not queued. */
  remove(file: SharedFile, caller: string, item: T): boolean {
    const queue = this.#queues.get(file);
    if (queue?.remove(caller, item) !== true) return false;
    if (queue.size === 0) this.#queues.delete(file);
    return true;
  }

  /** Takes all requests of a database. */
  drain(file: SharedFile): T[] {
    const queue = this.#queues.get(file);
    this.#queues.delete(file);
    return Array.from({ length: queue?.size ?? 0 }, () => queue?.shift() as T);
  }
}
