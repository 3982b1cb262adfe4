/**
 * Retries the `join` addresses until this node has found its cluster. The others may start later, and their names may not be in DNS yet.
 * A node that has contacted this one first is no substitute for the seeds: it may be as new, and the two would form a cluster of their own.
 */
import type { Clock, ClusterError, TimerHandle } from '@cluster/core';
import { backoffMs } from '@cluster/core/support';
import { asClusterError } from '../errors.ts';

export interface SeedSearchOptions {
  readonly clock: Clock;
  readonly join: readonly string[];
  /** Turns the configured entries into addresses. */
  readonly resolve: (join: readonly string[]) => Promise<readonly string[]>;
  /** Resolves to the number of seeds that answered. */
  readonly joinCluster: (seeds: readonly string[]) => Promise<number>;
  /** Like `joinCluster`, for a node that is a member already: one round of gossip, without lifecycle events. */
  readonly contact: (seeds: readonly string[], signal: AbortSignal) => Promise<number>;
  readonly ownAddress: () => string;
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

  /** What was tried, and why it failed; null once another node is known. */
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
    const { join, joinCluster, knowsOthers, knowsVoters, onAttempt, onRefused, resolve } = this.#options;
    if (knowsOthers()) return this.#searchAsMember();
    this.#hasAsked = true;
    try {
      const seeds = await resolve(join);
      const answered = await joinCluster(seeds);
      this.#problem = knowsOthers() ? null : `only this node answers at ${join.join(', ')}`;
      onAttempt(!knowsOthers());
      return knowsOthers() && (knowsVoters() || this.#isEnough(seeds, answered));
    } catch (error) {
      const failure = asClusterError(error, 'MANAGER_JOIN_FAILED');
      if (failure.code !== 'MANAGER_JOIN_IN_PROGRESS') onAttempt(false);
      this.#problem = `${join.join(', ')}: ${failure.message}`;
      if (failure.retry !== 'useless' || this.#stopping.signal.aborted) return false;
      onRefused(failure);
      return true;
    }
  }

  /** Seeds that are gone for good are no problem for a node that knows the voters, so it tries them only once. */
  async #searchAsMember(): Promise<boolean> {
    const { knowsVoters, onAttempt } = this.#options;
    const { signal } = this.#stopping;
    this.#problem = null;
    const hasReachedSeed = this.#hasAsked && knowsVoters() ? false : await this.#contactSeeds(signal);
    this.#hasAsked = true;
    if (signal.aborted) return true;
    onAttempt(false);
    return hasReachedSeed || knowsVoters();
  }

  async #contactSeeds(signal: AbortSignal): Promise<boolean> {
    const { contact, join, resolve } = this.#options;
    try {
      const seeds = await resolve(join);
      return !signal.aborted && this.#isEnough(seeds, await contact(seeds, signal));
    } catch {
      return false;
    }
  }

  /** Whether a seed other than this node has answered, or there is none. */
  #isEnough(seeds: readonly string[], answered: number): boolean {
    return answered >= Math.min(seeds.length, seeds.includes(this.#options.ownAddress()) ? 2 : 1);
  }
}
