/** A sentence about a step. */
export interface Finding {
  readonly index: number;
  readonly text: string;
}

/** Why something happened. If that is `unknown`, the text only says what was observed, and may be empty. */
export interface Cause extends Finding {
  readonly kind: 'recorded' | 'shutdown' | 'stall' | 'partition' | 'unknown';
}

export const unknownCause = (index: number, text = ''): Cause => ({ kind: 'unknown', index, text });

/** Something that went wrong in a real trace. */
export interface Incident extends Finding {
  /** Decides whether it is in the short list. */
  readonly severity: Severity;
  /** Absent if the text has the reason. */
  readonly cause?: Cause | undefined;
}

export const severities = { minor: 0, warning: 1, serious: 2 } as const;
export type Severity = (typeof severities)[keyof typeof severities];
