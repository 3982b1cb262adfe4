/**
 * A change to the delivery of one message. A stream delivers in order and exactly once: an early message also
 * delivers those before it, a delayed one blocks those behind it, a dropped one is retransmitted, and a duplicate is discarded.
 */
export type Diversion =
  /** The message arrives now, or never, or twice. */
  | { readonly do: 'deliver' | 'drop' | 'double' }
  /** The message arrives later by this time. */
  | { readonly do: 'delay'; readonly delayMs: number };
