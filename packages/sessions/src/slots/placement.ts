/**
 * Assigns slots to leases: compares the slot records with the leases that can serve them, and returns the records to write. All
 * functions are pure.
 *
 * When an owner's lease has ended, the lease with the backup replica becomes the owner. If that lease has ended too, the state is
 * lost, and another lease starts with an empty slot. While the owner's lease is valid, only the owner may hand the slot over. Then
 * the lease controller writes only `next`, the desired assignment.
 */
import { type Held, recordLimits } from '@cluster/leases/support';
import { reassigned, type SlotRecord } from './slot-record.ts';

export interface PlacementInput {
  /** The slots by number. Undefined: the slot has never had an owner. */
  readonly slots: readonly (Held<SlotRecord> | undefined)[];
  /** Leases that may keep their slots. */
  readonly able: readonly string[];
  /** The leases among them that may get further slots, in any order. */
  readonly targets: readonly string[];
  /** Whether a lease has not ended. A valid lease that is not in `able` has to hand over its slots. */
  readonly stands: (lease: string) => boolean;
  /** The epoch of a slot that gets its first owner now, or has lost its state. */
  readonly firstEpoch: number;
}

export interface Placement {
  readonly slot: number;
  /** The revision of the record that this one replaces. 0: there is none. */
  readonly revision: number;
  readonly record: SlotRecord;
  /** The ended lease that owned the slot until now. Null: the current owner's lease is valid, or there was no owner. */
  readonly orphanOf: string | null;
  readonly isLost: boolean;
}

type Assignment = NonNullable<SlotRecord['next']>;

/** How many slots each lease owns and backs up once every desired assignment has been applied. */
class Load {
  readonly owned: Map<string, number>;
  readonly copied: Map<string, number>;

  constructor({ slots, targets }: Pick<PlacementInput, 'slots' | 'targets'>) {
    // Sorted, so that equal records lead to equal placements.
    const leases = [...targets].sort();
    this.owned = new Map(leases.map((lease) => [lease, 0]));
    this.copied = new Map(leases.map((lease) => [lease, 0]));
    for (const held of slots) if (held !== undefined) this.add(held.value.next ?? held.value, 1);
  }

  add({ owner, copy }: Assignment, amount: number): void {
    const owned = this.owned.get(owner);
    if (owned !== undefined) this.owned.set(owner, owned + amount);
    const copied = copy === null ? undefined : this.copied.get(copy);
    if (copy !== null && copied !== undefined) this.copied.set(copy, copied + amount);
  }

  /** The lease with the fewest slots, other than `not`. Null: there is none. */
  least(of: 'owned' | 'copied', not: string | null = null): string | null {
    let least: string | null = null;
    for (const [lease, count] of this[of])
      if (lease !== not && (least === null || count < (this[of].get(least) ?? 0))) least = lease;
    return least;
  }

  most(of: 'owned' | 'copied'): string | null {
    let most: string | null = null;
    for (const [lease, count] of this[of])
      if (most === null || count > (this[of].get(most) ?? 0)) most = lease;
    return most;
  }

  /** The difference between the lease with the most slots and the lease with the fewest. */
  spread(of: 'owned' | 'copied'): number {
    const counts = [...this[of].values()];
    return Math.max(...counts) - Math.min(...counts);
  }
}

/**
 * The records to write so that every slot has an owner and, if there are two eligible leases, a backup replica. Slots of ended
 * leases come first, because callers wait for them. The result is empty if every slot is well assigned, or will be once its `next`
 * has been applied.
 */
export function placeSlots(input: PlacementInput): readonly Placement[] {
  const { slots, able, stands } = input;
  if (able.length === 0) return [];
  const load = new Load(input);
  const isAble = new Set(able);
  const placements: Placement[] = [];
  slots.forEach((held, slot) => {
    const placement = held === undefined ? begin(input, load, slot) : place(held, slot);
    if (placement === null) return;
    if (held !== undefined) load.add(held.value.next ?? held.value, -1);
    load.add(placement.record.next ?? placement.record, 1);
    placements.push(placement);
  });
  const isOrphan = ({ orphanOf }: Placement): boolean => orphanOf !== null;
  return [...placements.filter(isOrphan), ...placements.filter((placement) => !isOrphan(placement))];

  function place({ value, revision }: Held<SlotRecord>, slot: number): Placement | null {
    const { owner, copy, next } = value;
    const written = (record: SlotRecord, isLost = false): Placement => {
      const orphanOf = stands(owner) ? null : owner;
      return { slot, revision, record, orphanOf, isLost };
    };
    if (!stands(owner)) {
      if (copy !== null && stands(copy)) {
        // Callers wait until another lease has a backup replica, so the same commit assigns one.
        const record = reassigned(value, { owner: copy, copy: null });
        return written({ ...record, next: assignmentFor(record) });
      }
      const begun = begin(input, load, slot);
      return begun === null ? null : written(reassigned(value, begun.record, input.firstEpoch), true);
    }
    const planned = next ?? value;
    const isFine =
      isAble.has(planned.owner) && (planned.copy === null ? able.length === 1 : isAble.has(planned.copy));
    if (isFine) return null;
    const assignment = assignmentFor(value);
    return isSame(assignment, next) ? null : written({ ...value, next: assignment });
  }

  /** The desired assignment of a slot whose owner's lease is valid. Null: the slot can stay as it is. */
  function assignmentFor({ owner, copy }: SlotRecord): Assignment | null {
    const copyIsAble = copy !== null && isAble.has(copy);
    const nextOwner = isAble.has(owner) ? owner : load.least('owned');
    if (nextOwner === null) return null;
    // The current backup replica already has the state. If it stays the backup, only the next owner needs the state.
    const nextCopy = copyIsAble && copy !== nextOwner ? copy : load.least('copied', nextOwner);
    return nextOwner === owner && nextCopy === copy ? null : { owner: nextOwner, copy: nextCopy };
  }
}

/**
 * The first placements, as many as fit into one commit. Each ended lease adds its failover record to the commit, and the lease controller's
 * own record is one more condition. Commits are filled up because each waits for the last one, and callers wait for the slots of ended
 * leases.
 */
export function fitInCommit(placements: readonly Placement[]): readonly Placement[] {
  const ended = new Set<string>();
  const end = placements.findIndex(({ orphanOf }, before) => {
    if (orphanOf !== null) ended.add(orphanOf);
    return before + 1 + ended.size + 1 > recordLimits.conditionsMax;
  });
  return end < 0 ? placements : placements.slice(0, end);
}

/** Moves that even out the slot counts of the targets. There are none while other moves are in progress. */
export function balanceSlots(input: PlacementInput, movesMax: number): readonly Placement[] {
  const { slots, targets } = input;
  if (targets.length < 2 || slots.some((held) => held !== undefined && held.value.next !== null)) return [];
  const load = new Load(input);
  // A small difference does no harm, and leaves sessions in place that an operator has moved on purpose.
  const spreadMax = Math.max(1, Math.floor(slots.length / targets.length / 16));
  const moves: Placement[] = [];
  const taken = new Set<number>();
  const move = (
    isWanted: (record: SlotRecord) => boolean,
    assignmentOf: (record: SlotRecord) => Assignment,
  ): boolean => {
    const slot = slots.findIndex((held, at) => held !== undefined && !taken.has(at) && isWanted(held.value));
    const held = slots[slot];
    if (held === undefined) return false;
    const next = assignmentOf(held.value);
    load.add(held.value, -1);
    load.add(next, 1);
    taken.add(slot);
    moves.push({
      slot,
      revision: held.revision,
      record: { ...held.value, next },
      orphanOf: null,
      isLost: false,
    });
    return true;
  };
  while (moves.length < movesMax) {
    const [from, to] = [load.most('owned'), load.least('owned')] as [string, string];
    const [copyFrom, copyTo] = [load.most('copied'), load.least('copied')] as [string, string];
    const isMoved =
      (load.spread('owned') > spreadMax &&
        // Prefers a slot that the new owner already backs up. The two leases then swap their roles, and no state has to be sent.
        (move(
          ({ owner, copy }) => owner === from && copy === to,
          ({ owner }) => ({ owner: to, copy: owner }),
        ) ||
          move(
            ({ owner }) => owner === from,
            ({ copy }) => ({ owner: to, copy }),
          ))) ||
      (load.spread('copied') > spreadMax &&
        move(
          ({ owner, copy }) => copy === copyFrom && owner !== copyTo,
          ({ owner }) => ({ owner, copy: copyTo }),
        ));
    if (!isMoved) break;
  }
  return moves;
}

function begin({ firstEpoch }: PlacementInput, load: Load, slot: number): Placement | null {
  const owner = load.least('owned');
  if (owner === null) return null;
  // The slot has no state yet, so the backup replica is complete from the start.
  const copy = load.least('copied', owner);
  const record = { owner, copy, next: null, epoch: firstEpoch, since: firstEpoch };
  return { slot, revision: 0, record, orphanOf: null, isLost: false };
}

const isSame = (a: Assignment | null, b: Assignment | null): boolean =>
  a?.owner === b?.owner && a?.copy === b?.copy;
