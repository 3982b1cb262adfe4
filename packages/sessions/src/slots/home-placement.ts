/**
 * Moves slots to their homes, the datacenters from which they are called most. The slots of each home are spread evenly over its nodes, and all
 * other slots over all nodes. No slot is in two of these groups, so no move undoes another one.
 */
import { type Held, nodeOfLease } from '@cluster/leases';
import { balanceSlots, type Placement, type PlacementInput } from './placement.ts';
import type { SlotRecord } from './slot-record.ts';

/** How slots are placed in a cluster of several datacenters. */
export interface HomePolicy {
  /** `''`: not known. */
  readonly datacenterOf: (nodeId: string) => string;
  /** Where the copy of a slot with a home is. Absent: near its owner or not, as before, so that a move makes it neither slower nor less safe. */
  readonly copyAt?: 'home' | 'elsewhere' | undefined;
}

/** The next moves. There are none while other moves are under way. */
export function moveSlots(input: PlacementInput, policy: HomePolicy, movesMax: number): readonly Placement[] {
  const { slots, targets } = input;
  if (slots.some((held) => held !== undefined && held.value.next !== null)) return [];
  const leasesAt = new Map<string | undefined, string[]>();
  for (const lease of targets.toSorted()) {
    const datacenter = policy.datacenterOf(nodeOfLease(lease));
    leasesAt.set(datacenter, [...(leasesAt.get(datacenter) ?? []), lease]);
  }
  const moves: Placement[] = [];
  for (const [slot, held] of slots.entries()) {
    const near = leasesAt.get(held?.value.home);
    const next = held && near ? wanted(slot, held, near, targets, policy) : null;
    if (held === undefined || next === null) continue;
    const record = { ...held.value, next };
    if (moves.push({ slot, revision: held.revision, record, orphanOf: null, isLost: false }) === movesMax)
      break;
  }
  for (const [home, leases] of [...leasesAt, [undefined, targets] as const]) {
    if (moves.length > 0) break;
    // A home in which no node serves sessions does not count.
    const own = slots.map((held) =>
      (leasesAt.has(held?.value.home) ? held?.value.home : undefined) === home ? held : undefined,
    );
    moves.push(...balanceSlots({ ...input, slots: own, targets: leases }, movesMax));
  }
  return moves;
}

/** Null: owner and copy are where they belong. @param near the targets in the slot's home. */
function wanted(
  slot: number,
  { value: { owner, copy }, revision }: Held<SlotRecord>,
  near: readonly string[],
  targets: readonly string[],
  { datacenterOf, copyAt }: HomePolicy,
): SlotRecord['next'] {
  // A lease that is not a target yet keeps what it has.
  if (copy === null || !targets.includes(owner) || !targets.includes(copy)) return null;
  // Owner and copy have the state already. Others take turns, so that one which the owner cannot reach is not chosen for ever.
  const oneOf = (leases: readonly string[]): string | undefined =>
    [owner, copy].find((lease) => leases.includes(lease)) ?? leases[(slot + revision) % leases.length];
  const nextOwner = oneOf(near) as string;
  const others = targets.filter((lease) => lease !== nextOwner);
  const wasNear = datacenterOf(nodeOfLease(owner)) === datacenterOf(nodeOfLease(copy));
  const isCopyAtHome = copyAt === undefined ? wasNear : copyAt === 'home';
  const fitting = others.filter((lease) => near.includes(lease) === isCopyAtHome);
  const nextCopy = oneOf(fitting) ?? oneOf(others) ?? copy;
  return nextOwner === owner && nextCopy === copy ? null : { owner: nextOwner, copy: nextCopy };
}
