/**
 * Durations of the last minute, however many: a histogram with sixteen buckets per doubling, so that a percentile is accurate to 2.2
 * %. The minute is divided into slices; the oldest is cleared when a new one begins.
 */

/** Statistics over the time window. */
export interface Distribution {
  readonly count: number;
  readonly averageMs: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

const leastMs = 0.01;
const bucketsPerDoubling = 16;
/** Covers about three minutes; longer durations count in the last bucket. */
const buckets = 24 * bucketsPerDoubling;
const slicesKept = 6;

class Slice {
  readonly counts = new Uint32Array(buckets);
  count = 0;
  sumMs = 0;
  maxMs = 0;

  clear(): void {
    if (this.count === 0) return;
    this.counts.fill(0);
    this.count = this.sumMs = this.maxMs = 0;
  }
}

const bucketOf = (ms: number): number =>
  ms <= leastMs ? 0 : Math.min(buckets - 1, Math.floor(Math.log2(ms / leastMs) * bucketsPerDoubling));

/** The middle of a bucket. */
const valueOf = (bucket: number): number => leastMs * 2 ** ((bucket + 0.5) / bucketsPerDoubling);

/** The distribution of values in a sliding time window. */
export class RollingHistogram {
  readonly #sliceMs: number;
  readonly #slices = Array.from({ length: slicesKept }, () => new Slice());
  /** Number of the current slice since the clock began. */
  #current = 0;

  constructor(spanMs = 60_000) {
    this.#sliceMs = spanMs / slicesKept;
  }

  /** Ignores a value that is not a valid duration. */
  add(ms: number, nowMs: number): void {
    if (!(ms >= 0 && ms < Infinity)) return;
    if (nowMs >= (this.#current + 1) * this.#sliceMs) this.#advanceTo(nowMs);
    const slice = this.#slices[this.#current % slicesKept] as Slice;
    const bucket = bucketOf(ms);
    slice.counts[bucket] = (slice.counts[bucket] as number) + 1;
    slice.count++;
    slice.sumMs += ms;
    slice.maxMs = Math.max(slice.maxMs, ms);
  }

  /** Null when nothing was added within the span. */
  distribution(nowMs: number): Distribution | null {
    this.#advanceTo(nowMs);
    const count = this.#slices.reduce((sum, slice) => sum + slice.count, 0);
    if (count === 0) return null;
    const maxMs = Math.max(...this.#slices.map((slice) => slice.maxMs));
    const [p50Ms = 0, p99Ms = 0] = this.#percentiles([0.5, 0.99], count).map((ms) => Math.min(ms, maxMs));
    const sumMs = this.#slices.reduce((sum, slice) => sum + slice.sumMs, 0);
    return { count, averageMs: sumMs / count, p50Ms, p99Ms, maxMs };
  }

  /** @param shares in ascending order. */
  #percentiles(shares: readonly number[], count: number): readonly number[] {
    const values: number[] = [];
    let below = 0;
    for (let bucket = 0; bucket < buckets && values.length < shares.length; bucket++) {
      for (const slice of this.#slices) below += slice.counts[bucket] as number;
      while (values.length < shares.length && below >= Math.ceil((shares[values.length] as number) * count))
        values.push(valueOf(bucket));
    }
    return values;
  }

  #advanceTo(nowMs: number): void {
    const slice = Math.floor(nowMs / this.#sliceMs);
    // A clock that goes backwards starts no new slice.
    for (let skipped = 0; this.#current < slice && skipped < slicesKept; skipped++) {
      this.#current = Math.max(this.#current + 1, slice - slicesKept + 1);
      this.#slices[this.#current % slicesKept]?.clear();
    }
  }
}
