/** The state of the quorum core, besides its grants and its machine. */
import type { QuorumInput } from './quorum-effects.ts';
import type { Roster } from './roster.ts';
import type { TakeoverTimer } from './takeover-timers.ts';

export const noNames: readonly string[] = [];

export type QuorumState = ReturnType<typeof emptyState>;

export const emptyState = () => ({
  roster: { epoch: 0, members: noNames } as Roster,
  viewAlive: noNames,
  leaseAskedAtMs: -Infinity,
  leaseEpoch: 0,
  /** lease-majority: how many members were missing when `leaseTimeoutMs` last started. */
  missingWhenAsked: 0,
  missing: noNames,
  side: noNames,
  isExpendable: false,
  /** Process instances that our side continues without. */
  excluding: noNames,
  /** Those of `excluding` that have been taken over. */
  taken: noNames,
  /** keep-majority: missing members that were taken over. They do not count until they are back. */
  givenUp: noNames,
  /** keep-majority: the latest view, while the roster still has members that gossip has reaped. */
  deferredView: null as Extract<QuorumInput, { type: 'VIEW' }> | null,
  /** keep-majority: the detection bound that came with the latest view. */
  detectionMs: 0,
  /** keep-majority without `stabilityMs`: the missing members that still count. */
  takeoverTimers: [] as readonly TakeoverTimer[],
  held: false,
  heldAtMs: -Infinity,
  partitionOpen: false,
  proposing: false,
});
