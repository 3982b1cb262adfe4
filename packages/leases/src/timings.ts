/** Timings of a node lease. All derive from the TTL, so their ratios hold for any setting. */
export interface LeaseTimings {
  /** How long an acknowledged heartbeat keeps the lease valid, by the sender's clock. */
  readonly ttlMs: number;
  /** The controller expires a lease after this long without a heartbeat, by its own clock. Allows for 10% clock drift. */
  readonly outlastMs: number;
  readonly heartbeatMs: number;
  /** Heartbeats that arrive within this window are acknowledged in one batch. */
  readonly collectMs: number;
  /** A control store read slower than this resets all expiry timers: the store was slow, not the nodes. */
  readonly slowReadMs: number;
  /** Timeout of one control store call, long enough for a leader election. The caller retries. */
  readonly callMs: number;
  /** Long-poll timeout of a watch that another node serves. */
  readonly pollMs: number;
}

/** Derives the timings from the lease TTL. */
export const leaseTimings = (ttlMs = 4000): LeaseTimings => ({
  ttlMs,
  outlastMs: ttlMs * 1.1,
  heartbeatMs: ttlMs / 4,
  collectMs: ttlMs / 40,
  slowReadMs: ttlMs / 4,
  callMs: Math.max(ttlMs / 2, 500),
  pollMs: ttlMs / 2,
});
