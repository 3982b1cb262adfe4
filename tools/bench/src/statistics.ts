/** Statistics over the rounds of a measurement. */
export interface Measurement {
  readonly median: number;
  /** Interquartile range of the rounds, as a fraction of the median; 0 if they do not differ, even if the median is 0. */
  readonly spread: number;
}

export interface Ratio {
  readonly median: number;
  /** As the caller chose: `quartiles` or `medianInterval`. */
  readonly interval: readonly [number, number];
}

/** From the lower to the upper end. @param sorted ascending. */
export type Interval = (sorted: readonly number[]) => readonly [number, number];

export function summarize(values: readonly number[]): Measurement {
  const sorted = ascending(values);
  const median = quantile(sorted, 0.5);
  const range = quantile(sorted, 0.75) - quantile(sorted, 0.25);
  return { median, spread: range === 0 ? 0 : range / median };
}

/**
 * The fraction of the baseline that ours reaches, pair by pair: the two runs of a pair are consecutive, so a noisy neighbour most
 * likely affected both.
 */
export function pairedRatio(
  ours: readonly number[],
  limit: readonly number[],
  higherIsBetter: boolean,
  interval: Interval = quartiles,
): Ratio {
  if (ours.length !== limit.length) throw new RangeError('Every run of ours needs one of the limit.');
  const ratios = ours.map((value, i) => {
    const beside = limit[i] as number;
    return higherIsBetter ? value / beside : beside / value;
  });
  const sorted = ascending(ratios);
  return { median: quantile(sorted, 0.5), interval: interval(sorted) };
}

/** The spread of single runs: half of them lie within the interval. */
export const quartiles: Interval = (sorted) => [quantile(sorted, 0.25), quantile(sorted, 0.75)];

/**
 * Where the true median lies, with a confidence of at least 95 % and for any distribution (Conover, Practical Nonparametric Statistics,
 * 3.2): from the n-th smallest to the n-th largest run. Fewer than six runs cannot show as much; theirs is the whole range.
 */
export const medianInterval: Interval = (sorted) => {
  const count = sorted.length;
  let first = 0;
  // The chance that exactly `first + 1` runs lie below the median, and that at most so many do.
  let chance = count * 0.5 ** count;
  let atMost = 0.5 ** count + chance;
  while (atMost <= 0.025) {
    first++;
    chance *= (count - first) / (first + 1);
    atMost += chance;
  }
  return [sorted[first] ?? Number.NaN, sorted[count - 1 - first] ?? Number.NaN];
};

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

export const mean = (values: readonly number[]): number => sum(values) / values.length;

export const ascending = (values: readonly number[]): number[] => values.toSorted((a, b) => a - b);

/** Interpolates linearly between neighbouring values. */
export function quantile(sorted: readonly number[], share: number): number {
  const at = (sorted.length - 1) * share;
  const low = sorted[Math.floor(at)] ?? Number.NaN;
  const high = sorted[Math.ceil(at)] ?? Number.NaN;
  return low + (high - low) * (at - Math.floor(at));
}
