/**
 * Finds the segments of the log that are not needed any more: all their entries, of every group, are compacted or truncated.
 *
 * Segments are removed oldest first. Before one is removed, term, vote and base of every group are written again,
 * because the segment may hold the only record of them.
 */
import type { LogWrite } from '../ports.ts';
import type { GroupState } from './groups.ts';
import { noteEntries, noteTruncation, type Segment, usageOf } from './segment.ts';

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
  #hasChanged = true;

  constructor(groups: Map<number, GroupState>) {
    this.#groups = groups;
  }

  /** The durable state of every group. */
  get states(): ReadonlyMap<number, GroupState> {
    return this.#groups;
  }

  /** The durable state of a group. */
  stateOf(groupId: number): GroupState {
    return this.#groups.get(groupId) ?? newGroup;
  }

  /** Notes that a write is durable in the last of these segments. */
  note({ groupId, write }: GroupWrite, segments: readonly Segment[]): void {
    const { hardState, base, truncateAfter, entries, storage } = write;
    const segment = segments.at(-1) as Segment;
    if (truncateAfter !== null) noteTruncation(segments, segment, groupId, truncateAfter);
    if (entries.length > 0) noteEntries(usageOf(segment, groupId), entries);
    this.#hasChanged ||= base !== null || truncateAfter !== null;
    if (hardState === null && base === null) return;
    const before = this.stateOf(groupId);
    if (base !== null && base.index !== before.base.index) usageOf(segment, groupId);
    this.#groups.set(groupId, {
      hardState: hardState ?? before.hardState,
      base: base ?? before.base,
      storage: storage ?? before.storage,
    });
  }

  /** Whether a log has been compacted or truncated since the last call. Nothing else makes a segment obsolete. */
  takeChange(): boolean {
    const hasChanged = this.#hasChanged;
    this.#hasChanged = false;
    return hasChanged;
  }

  /** The groups that need this segment, each with the size of its entries there. */
  pinning({ usage }: Segment): readonly (readonly [groupId: number, bytes: number])[] {
    return [...usage].flatMap(([groupId, { highest, bytes }]) =>
      highest > this.stateOf(groupId).base.index ? [[groupId, bytes] as const] : [],
    );
  }

  /** The number of segments, from the oldest on, that are not needed. The last one is always needed. */
  count(segments: readonly Segment[]): number {
    const needed = segments.findIndex((segment) => this.pinning(segment).length > 0);
    return needed === -1 ? segments.length - 1 : needed;
  }

  /** The state of every group without its entries, to be written again. */
  groupStates(): readonly GroupWrite[] {
    return [...this.#groups].map(([groupId, { hardState, base, storage }]) => ({
      groupId,
      write: { hardState, base, truncateAfter: null, entries: [], ...(storage === null ? {} : { storage }) },
    }));
  }
}
