/** The state of the quorum core, besides its grants and its machine. */
import type { QuorumInput } from './quorum-effects.ts';
import type { Roster } from './roster.ts';

export const noNames: readonly string[] = [];

export type QuorumState = ReturnType<typeof emptyState>;

export const emptyState = () => ({
  roster: { epoch: 0, members: noNames } as Roster,
  viewAlive: noNames,
  leaseAskedAtMs: -Infinity,
  leaseEpoch: 0,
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
  /** When `missing` last changed. */
  changedAtMs: -Infinity,
  held: false,
  heldAtMs: -Infinity,
  partitionOpen: false,
  proposing: false,
});
