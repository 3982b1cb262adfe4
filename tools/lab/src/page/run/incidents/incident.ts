/** A sentence about a step. */
export interface Finding {
  readonly index: number;
  readonly text: string;
}

/** Something that went wrong in a real trace. */
export interface Incident extends Finding {
  /** Equal for incidents of the same kind, such as all elections. */
  readonly kind: string;
  /** Decides which are listed first when there are many. */
  readonly severity: Severity;
  /** Absent if the step itself has the reason, or the trace has none. */
  readonly cause?: Finding | undefined;
}

export const severities = { minor: 0, warning: 1, serious: 2 } as const;
export type Severity = (typeof severities)[keyof typeof severities];
