/** A set of event listeners. One that throws or rejects is logged, and does not affect the member or the other listeners. */
import type { Logger } from '@cluster/core';
import { callUser } from '@cluster/core/support';

export class Listeners<T> {
  readonly #listeners = new Set<(event: T) => void>();
  readonly #logger: Logger;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** @returns a function that unsubscribes. */
  add(listener: (event: T) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  notify(event: T): void {
    for (const listener of this.#listeners) callUser(this.#logger, 'event listener', listener, event);
  }
}
