/**
 * Decides which groups' entries are copied to the end of the log, so that they stop pinning its oldest segments.
 *
 * A group that is idle, stopped or without a quorum does not compact its log. Asking it to take a snapshot would help only in the first
 * case, so the log copies the entries by itself. The copy is a truncation to the group's base, followed by all its entries. Both are in
 * one frame, so a crash leaves all or nothing of it, and every release can read it. The frame is read and encoded in slices
 * (`slices.ts`), and then written with one call. Writes wait while it is encoded, so no group changes between those slices.
 *
 * A copy must free twice what it writes. A large one also waits until the log has grown by its size, because busy groups tend to
 * compact at about the same time. So the log stays within about three times the size of the entries that are needed.
 */
import { maxFrameBytes } from './format.ts';
import type { ObsoleteSegments } from './obsolete-segments.ts';
import type { Segment } from './segment.ts';

export interface Copy {
  readonly groupIds: readonly number[];
  /** An upper bound of the size of their entries. */
  readonly bytes: number;
}

/** A larger log is not copied. The margin is for the entries that are appended while it is read. */
const groupBytesMax = maxFrameBytes / 2;
/** Groups share a frame up to this many times the size of a segment. */
const frameSegmentsMax = 4;

export class CopyPlanner {
  readonly #segmentBytes: number;
  #writtenBytes = 0;
  // The segment of the replicas' latest write. Only older ones are freed, so that copies never cause further copies.
  #latestSegment = 0;
  // The value of `#writtenBytes` when a copy became worthwhile, and the one at which it is made.
  #sinceBytes: number | null = null;
  #dueBytes = Infinity;

  constructor(segmentBytes: number) {
    this.#segmentBytes = segmentBytes;
  }

  /** Whether a copy that had to wait is due now. */
  get isDue(): boolean {
    return this.#writtenBytes >= this.#dueBytes;
  }

  /** The replicas have written a frame of this size to this segment. */
  noteWrite(bytes: number, segment: number): void {
    this.#writtenBytes += bytes;
    this.#latestSegment = segment;
  }

  /**
   * The groups to copy in the next frame; null if there are none.
   *
   * @param isUrgent whether a large copy is made without waiting.
   */
  next(segments: readonly Segment[], obsolete: ObsoleteSegments, isUrgent: boolean): Copy | null {
    const { groups, bytes } = this.#mostGainful(segments, obsolete);
    this.#dueBytes = Infinity;
    if (groups.length === 0) return (this.#sinceBytes = null);
    const dueBytes = (this.#sinceBytes ??= this.#writtenBytes) + bytes;
    if (isUrgent || bytes <= this.#segmentBytes || this.#writtenBytes >= dueBytes)
      return this.#firstFrame(groups);
    this.#dueBytes = dueBytes;
    return null;
  }

  /** The groups that pin the run of oldest segments whose removal gains most, each with the size of its log. */
  #mostGainful(segments: readonly Segment[], obsolete: ObsoleteSegments): { groups: Sized[]; bytes: number } {
    const pins = segments.map((segment) => obsolete.pinning(segment));
    const sizes = new Map<number, number>();
    for (const [groupId, bytes] of pins.flat()) sizes.set(groupId, (sizes.get(groupId) ?? 0) + bytes);
    const groups = new Map<number, number>();
    let best = { count: 0, bytes: 0, gain: 0 };
    let freed = 0;
    let bytes = 0;
    for (const [at, { number, end }] of segments.entries()) {
      const added = (pins[at] ?? []).flatMap(([groupId]) =>
        groups.has(groupId) ? [] : [[groupId, sizes.get(groupId) ?? 0] as const],
      );
      if (number >= this.#latestSegment || added.some(([, size]) => size > groupBytesMax)) break;
      for (const [groupId, size] of added) {
        groups.set(groupId, size);
        bytes += size;
      }
      freed += end;
      if (freed - 2 * bytes > best.gain) best = { count: groups.size, bytes, gain: freed - 2 * bytes };
    }
    return { groups: [...groups].slice(0, best.count), bytes: best.bytes };
  }

  #firstFrame(groups: readonly Sized[]): Copy {
    const bytesMax = Math.min(frameSegmentsMax * this.#segmentBytes, groupBytesMax);
    const groupIds: number[] = [];
    let bytes = 0;
    for (const [groupId, size] of groups) {
      if (groupIds.length > 0 && bytes + size > bytesMax) break;
      groupIds.push(groupId);
      bytes += size;
    }
    return { groupIds, bytes };
  }
}

type Sized = readonly [groupId: number, bytes: number];
