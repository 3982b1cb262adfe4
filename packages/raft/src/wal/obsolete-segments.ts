/**
 * Finds the segments of the log that are not needed any more: snapshots cover all their entries, of every group.
 *
 * Segments are removed oldest first. Before one is removed, term, vote and base of every group are written again,
 * because the segment may hold the only record of them.
 */
import type { LogWrite } from '../ports.ts';
import type { GroupState } from './groups.ts';

/** The highest index of each group that a segment has held, even if that entry was truncated later. */
export type HighestIndexes = Map<number, number>;

export interface GroupWrite {
  readonly groupId: number;
  readonly write: LogWrite;
}

const newGroup: GroupState = {
  hardState: { term: 0, vote: null },
  base: { index: 0, term: 0 },
  storage: null,
};

export class ObsoleteSegments {
  readonly #groups: Map<number, GroupState>;
  // Whether a base has moved since the last `count`.
  #moved = true;

  constructor(groups: Map<number, GroupState>) {
    this.#groups = groups;
  }

  /** The durable state of a group. */
  stateOf(groupId: number): GroupState {
    return this.#groups.get(groupId) ?? newGroup;
  }

  /** Notes that a write is durable in a segment. */
  note({ groupId, write }: GroupWrite, highest: HighestIndexes): void {
    const { hardState, base, entries, storage } = write;
    const last = entries.at(-1);
    if (last !== undefined) highest.set(groupId, Math.max(last.index, highest.get(groupId) ?? 0));
    if (hardState === null && base === null) return;
    const before = this.stateOf(groupId);
    this.#groups.set(groupId, {
      hardState: hardState ?? before.hardState,
      base: base ?? before.base,
      storage: storage ?? before.storage,
    });
    this.#moved ||= base !== null;
  }

  /** The number of segments, from the oldest on, that are not needed. It is computed again only after a base has moved. */
  count(segments: readonly { readonly highest: HighestIndexes }[]): number {
    if (!this.#moved) return 0;
    this.#moved = false;
    const needed = segments.findIndex(({ highest }) =>
      [...highest].some(([groupId, index]) => index > (this.#groups.get(groupId)?.base.index ?? 0)),
    );
    return needed === -1 ? segments.length : needed;
  }

  /** The state of every group without its entries, to be written again. */
  groupStates(): readonly GroupWrite[] {
    return [...this.#groups].map(([groupId, { hardState, base, storage }]) => ({
      groupId,
      write: { hardState, base, truncateAfter: null, entries: [], ...(storage === null ? {} : { storage }) },
    }));
  }
}
