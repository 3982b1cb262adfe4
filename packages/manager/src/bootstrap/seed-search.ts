/** Retries the `join` addresses until another node is known. The others may start later, and their names may not be in DNS yet. */
import type { Clock, ClusterError, TimerHandle } from '@cluster/core';
import { backoffMs } from '@cluster/core/support';
import { asClusterError } from '../errors.ts';

export interface SeedSearchOptions {
  readonly clock: Clock;
  readonly join: readonly string[];
  /** Turns the configured entries into addresses. */
  readonly resolve: (join: readonly string[]) => Promise<readonly string[]>;
  readonly joinCluster: (seeds: readonly string[]) => Promise<unknown>;
  readonly knowsOthers: () => boolean;
  /** An attempt is over. `isAlone`: the only address that answered is that of this node. */
  readonly onAttempt: (isAlone: boolean) => void;
  /** Another attempt would fail in the same way. */
  readonly onRefused: (error: ClusterError) => void;
}

const pauseMinMs = 250;
const pauseMaxMs = 5000;

export class SeedSearch {
  readonly #options: SeedSearchOptions;
  #timer: TimerHandle | null = null;
  #isStopped = false;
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
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #run(): Promise<void> {
    const { clock, join } = this.#options;
    this.#problem = `no node has answered yet at ${join.join(', ')}`;
    for (let pauseMs = pauseMinMs; !this.#isStopped; pauseMs = backoffMs(pauseMs, 1, pauseMaxMs)) {
      if (await this.#search()) return;
      await new Promise<void>((wake) => void (this.#timer = clock.setTimer(pauseMs, wake)));
    }
  }

  /** @returns whether the search is over. */
  async #search(): Promise<boolean> {
    const { join, joinCluster, knowsOthers, onAttempt, onRefused, resolve } = this.#options;
    try {
      if (!knowsOthers()) await joinCluster(await resolve(join));
      this.#problem = knowsOthers() ? null : `only this node answers at ${join.join(', ')}`;
      onAttempt(!knowsOthers());
      return knowsOthers();
    } catch (error) {
      const failure = asClusterError(error, 'MANAGER_JOIN_FAILED');
      if (failure.code !== 'MANAGER_JOIN_IN_PROGRESS') onAttempt(false);
      this.#problem = `${join.join(', ')}: ${failure.message}`;
      if (failure.retry !== 'useless' || this.#isStopped) return false;
      onRefused(failure);
      return true;
    }
  }
}
