/** The result of one counter, as its client recorded it. */
export interface CounterLine {
  readonly counter: string;
  readonly acknowledged: number;
  /** Increments with an unknown outcome. */
  readonly unknown: number;
  /** Responses that were not one more than the previous one, while all outcomes were known. */
  readonly mismatches: number;
  /** The value of the final read; null if no node responded. */
  readonly final: number | null;
}

/** No lost or duplicate increments: exact if every outcome is known. */
export const isExact = ({ acknowledged, unknown, mismatches, final }: CounterLine): boolean =>
  mismatches === 0 && final !== null && final >= acknowledged && final <= acknowledged + unknown;
