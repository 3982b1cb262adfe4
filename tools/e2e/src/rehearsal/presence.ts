/**
 * Tracks which voters are down, and which are not ready yet. The leader may let the next one stop just before the previous one
 * reports ready.
 */
import { setTimeout } from 'node:timers/promises';
import type { Child } from '@cluster/programs';

const askEveryMs = 200;

export class Presence {
  readonly #voters: readonly string[];
  readonly #away = new Set<string>();
  readonly #unready: Set<string>;
  /** Moments without a write quorum, since {@link watch}. */
  readonly failures: string[] = [];
  #isWatched = false;

  constructor(voters: readonly string[]) {
    this.#voters = voters;
    this.#unready = new Set(voters);
  }

  /** From now on, a majority must stay up. */
  watch(isWatched = true): void {
    this.#isWatched = isWatched;
  }

  gone(id: string): void {
    if (!this.#voters.includes(id)) return;
    this.#away.add(id);
    this.#unready.add(id);
    if (this.#isWatched && 2 * this.#away.size >= this.#voters.length)
      this.failures.push(`${[...this.#away].join(' and ')} were away at the same time`);
  }

  /** @param url the HTTP address of its new process. */
  async started(id: string, url: string, process: Child): Promise<void> {
    for (const [probe, ids] of [
      ['/startupz', this.#away],
      ['/readyz', this.#unready],
    ] as const) {
      while (process.running && !(await isOk(url, probe))) await setTimeout(askEveryMs);
      if (process.running) ids.delete(id);
    }
  }

  async all(): Promise<void> {
    while (this.#unready.size > 0) await setTimeout(askEveryMs);
  }
}

/** Calls a health probe. @param url the node's HTTP address. */
export const isOk = (url: string, probe: string): Promise<boolean> =>
  fetch(`${url}${probe}`, { signal: AbortSignal.timeout(5000) }).then(
    ({ ok }) => ok,
    () => false,
  );
