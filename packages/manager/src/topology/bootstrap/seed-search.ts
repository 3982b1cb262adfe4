/**
 * Retries the `join` addresses until this node has found its cluster. The others may start later, and their names may not be in DNS yet.
 * A node that has contacted this one first is no substitute for the seeds: it may be as new, and the two would form a cluster of their own.
 */
import type { Clock, ClusterError, TimerHandle } from '@cluster/core';
import { backoffMs } from '@cluster/core/support';
import { asClusterError } from '../../base/errors.ts';

export interface SeedSearchOptions {
  readonly clock: Clock;
  readonly join: readonly string[];
  /** Turns the configured entries into addresses. */
  readonly resolve: (join: readonly string[]) => Promise<readonly string[]>;
  readonly joinCluster: (seeds: readonly string[]) => Promise<unknown>;
  /** Like `joinCluster`, for a node that is a member already: one round of gossip, without lifecycle events. */
  readonly contact: (seeds: readonly string[], signal: AbortSignal) => Promise<unknown>;
  readonly knowsOthers: () => boolean;
  readonly knowsVoters: () => boolean;
  /** An attempt is over. `isAlone`: the only address that answered is that of this node. */
  readonly onAttempt: (isAlone: boolean) => void;
  /** Another attempt would fail in the same way. */
  readonly onRefused: (error: ClusterError) => void;
}

const pauseMinMs = 250;
const pauseMaxMs = 5000;

export class SeedSearch {
  readonly #options: SeedSearchOptions;
  readonly #stopping = new AbortController();
  #timer: TimerHandle | null = null;
  #hasAsked = false;
  #problem: string | null = null;

  constructor(options: SeedSearchOptions) {
    this.#options = options;
  }

  /** What was tried, and why it failed; null once another node is known, unless a seed has refused this one. */
  get problem(): string | null {
    return this.#problem;
  }

  start(): void {
    void this.#run();
  }

  stop(): void {
    this.#stopping.abort();
    this.#timer?.cancel();
  }

  async #run(): Promise<void> {
    const { clock, join } = this.#options;
    this.#problem = `no node has answered yet at ${join.join(', ')}`;
    for (
      let pauseMs = pauseMinMs;
      !this.#stopping.signal.aborted;
      pauseMs = backoffMs(pauseMs, 1, pauseMaxMs)
    ) {
      if (await this.#search()) return;
      await new Promise<void>((wake) => void (this.#timer = clock.setTimer(pauseMs, wake)));
    }
  }

  /** @returns whether the search is over. */
  async #search(): Promise<boolean> {
    const { join, knowsOthers, onAttempt, onRefused } = this.#options;
    const { signal } = this.#stopping;
    const wasInCluster = this.#knowsCluster();
    try {
      await this.#askSeeds();
      if (signal.aborted) return true;
      this.#problem = knowsOthers() ? null : `only this node answers at ${join.join(', ')}`;
      onAttempt(!knowsOthers());
      return knowsOthers();
    } catch (error) {
      if (signal.aborted) return true;
      const failure = asClusterError(error, 'MANAGER_JOIN_FAILED');
      if (failure.code !== 'MANAGER_JOIN_IN_PROGRESS') onAttempt(false);
      const isRefused = failure.retry === 'useless' && !wasInCluster;
      this.#problem = knowsOthers() && !isRefused ? null : `${join.join(', ')}: ${failure.message}`;
      if (!isRefused) return this.#knowsCluster();
      onRefused(failure);
      return true;
    }
  }

  /** Resolves if a seed has answered, or if there is no need for one. Seeds may be gone for good, so a member of a cluster asks only once. */
  async #askSeeds(): Promise<void> {
    const { contact, join, joinCluster, knowsOthers, resolve } = this.#options;
    const isMember = knowsOthers();
    if (isMember) this.#problem = null;
    if (this.#hasAsked && this.#knowsCluster()) return;
    this.#hasAsked = true;
    const seeds = await resolve(join);
    await (isMember ? contact(seeds, this.#stopping.signal) : joinCluster(seeds));
  }

  #knowsCluster(): boolean {
    return this.#options.knowsOthers() && this.#options.knowsVoters();
  }
}
