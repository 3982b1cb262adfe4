/**
 * Finds the most requested keys with the Misra-Gries heavy hitters algorithm (1982). 64 counters suffice for any number of keys: every key
 * with more than 1/65 of the requests is tracked, and no count is overestimated.
 */
const countersMax = 64;
/** Share of the newest second in the rate of a key. */
const newestShare = 0.5;

/** A frequently requested key. */
export interface HotKey {
  readonly key: string;
  /** A lower bound, averaged over the last seconds. */
  readonly queriesPerSecond: number;
}

export class HeavyHitters {
  /** Queries by key in the current second. */
  readonly #counts = new Map<string, number>();
  #rates: ReadonlyMap<string, number> = new Map();

  count(key: string): void {
    const counts = this.#counts;
    const count = counts.get(key);
    if (count !== undefined || counts.size < countersMax) {
      counts.set(key, (count ?? 0) + 1);
      return;
    }
    // Decrement every counter. The loop is slow, but runs at most once in 64 queries.
    for (const [other, value] of counts) {
      if (value === 1) counts.delete(other);
      else counts.set(other, value - 1);
    }
  }

  /**
   * Ends the current second.
   * @param passed seconds since it began; in those after the first, nothing was counted.
   */
  endSecond(passed: number): void {
    const idle = (1 - newestShare) ** (passed - 1);
    const rates: HotKey[] = [];
    for (const key of new Set([...this.#rates.keys(), ...this.#counts.keys()])) {
      const before = this.#rates.get(key) ?? 0;
      const rate = idle * (before + newestShare * ((this.#counts.get(key) ?? 0) - before));
      if (rate >= 1) rates.push({ key, queriesPerSecond: rate });
    }
    this.#rates = new Map(
      busiest(rates, countersMax).map(({ key, queriesPerSecond }) => [key, queriesPerSecond]),
    );
    this.#counts.clear();
  }

  /** In queries a second. */
  get rates(): ReadonlyMap<string, number> {
    return this.#rates;
  }
}

/** The `count` busiest keys, the busiest first. */
export const busiest = (keys: readonly HotKey[], count: number): readonly HotKey[] =>
  keys.toSorted((a, b) => b.queriesPerSecond - a.queriesPerSecond).slice(0, count);
