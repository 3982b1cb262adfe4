/** The form of the table in `user-code.node.test.ts`. */

/** What the node does, with the test that shows it; or why the call cannot behave that way. */
export type Outcome =
  | { readonly expected: string; readonly test: () => Promise<void> }
  | { readonly impossible: string };

/** One call into user code. */
export interface Row {
  readonly call: string;
  /** It throws, or rejects. */
  readonly throws: Outcome;
  /** It never completes. */
  readonly hangs: Outcome;
  /** It completes after its caller has timed out, or after it was reported as stuck. */
  readonly returnsLate: Outcome;
  /** Its result is very large, or has more parts than were asked for. */
  readonly returnsTooMuch: Outcome;
}

export const outcome = (expected: string, test: () => Promise<void>): Outcome => ({ expected, test });

export const synchronous: Pick<Row, 'hangs' | 'returnsLate'> = {
  hangs: {
    impossible: 'it is synchronous, so it blocks the whole process, and the other nodes see a failed node',
  },
  returnsLate: { impossible: 'it is synchronous, so no timeout can expire while it runs' },
};

export const resultIgnored: Outcome = { impossible: 'its result is ignored' };
