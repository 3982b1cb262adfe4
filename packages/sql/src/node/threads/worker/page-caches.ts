/** Limits the page caches of a thread that has connections to many files. Each cache takes up to 2 MB. */
import type { Reply, Request } from '../messages.ts';

export type Handler = (request: Request) => Reply;

const cachesMax = 16;

export class PageCaches {
  readonly #keptMs: number;
  /** When each connection with a cache was last used. The least recently used comes first. */
  readonly #usedMs = new Map<Handler, number>();

  /** @param keptMs how long after its last use a connection keeps its cache even beyond the limit. */
  constructor(keptMs = 0) {
    this.#keptMs = keptMs;
  }

  /** Records a use of this connection, and frees the caches of others. */
  use(handler: Handler, nowMs = 0): void {
    this.#usedMs.delete(handler);
    this.#usedMs.set(handler, nowMs);
    for (const [oldest, usedMs] of this.#usedMs) {
      if (this.#usedMs.size <= cachesMax || nowMs - usedMs < this.#keptMs) return;
      this.#usedMs.delete(oldest);
      oldest({ id: 0, call: 'shrink', args: [] });
    }
  }

  forget(handler: Handler): void {
    this.#usedMs.delete(handler);
  }
}
