/** Queries, counted by the second for a minute. */
const slots = 60;
const shortWindowS = 5;

export class QueryWindow {
  readonly #counts = new Uint32Array(slots);

  count(second: number): void {
    const slot = second % slots;
    this.#counts[slot] = (this.#counts[slot] as number) + 1;
  }

  /** Clears the counters of a new second, and of those that were skipped since the last one. */
  begin(second: number, passed: number): void {
    for (let ago = 0; ago < Math.min(slots, passed); ago++)
      this.#counts[(((second - ago) % slots) + slots) % slots] = 0;
  }

  /**
   * Queries a second: the mean over a minute, or over the last five seconds if that is higher. The mean over a minute alone would notice a
   * burst of k times a threshold only 60 / k seconds later.
   * @param seconds number of complete seconds that were counted.
   */
  rate(second: number, seconds: number): number {
    const full = Math.min(slots - 1, seconds);
    if (full < 1) return 0;
    let [long, short] = [0, 0];
    for (let ago = 1; ago <= full; ago++) {
      const count = this.#counts[(second - ago + slots) % slots] as number;
      long += count;
      if (ago <= shortWindowS) short += count;
    }
    return Math.max(long / full, short / Math.min(shortWindowS, full));
  }
}
