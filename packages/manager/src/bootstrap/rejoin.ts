/**
 * Keeps searching for the voters while a running node has lost them. Gossip never contacts a member that has left, and a node that has
 * left forgets its peers, so nodes that were stopped gracefully would otherwise stay apart after their restart.
 */
import { type Clock, describeError, type TimerHandle } from '@cluster/core';

export interface RejoinOptions {
  readonly clock: Clock;
  /** Whether too few voters are alive. */
  readonly isNeeded: () => boolean;
  /** The gossip addresses to try. */
  readonly seeds: () => Promise<readonly string[]>;
  readonly join: (seeds: readonly string[], signal: AbortSignal) => Promise<unknown>;
}

const pauseMinMs = 250;
const pauseMaxMs = 5000;

export class Rejoin {
  readonly #options: RejoinOptions;
  readonly #stopping = new AbortController();
  /** Set from the start of a search until its end, also while an attempt is in flight. */
  #timer: TimerHandle | null = null;
  #problem: string | null = null;

  constructor(options: RejoinOptions) {
    this.#options = options;
  }

  /** Why the last attempt failed; null unless a search is in progress. */
  get problem(): string | null {
    return this.#problem;
  }

  /** Call it when the members or the voters may have changed. */
  refresh(): void {
    if (this.#timer === null) this.#schedule(pauseMinMs);
  }

  stop(): void {
    this.#stopping.abort();
    this.#timer?.cancel();
  }

  #schedule(pauseMs: number): void {
    const { clock, isNeeded } = this.#options;
    const isOver = this.#stopping.signal.aborted || !isNeeded();
    this.#timer = isOver ? null : clock.setTimer(pauseMs, () => void this.#attempt(pauseMs));
    if (isOver) this.#problem = null;
  }

  async #attempt(pauseMs: number): Promise<void> {
    const { isNeeded, join, seeds } = this.#options;
    try {
      const addresses = isNeeded() ? await seeds() : [];
      if (addresses.length > 0) await join(addresses, this.#stopping.signal);
      this.#problem = null;
    } catch (error) {
      this.#problem = describeError(error);
    }
    this.#schedule(Math.min(2 * pauseMs, pauseMaxMs));
  }
}
