/**
 * The log in memory: all entries after its base. The base moves up as snapshots cover more entries. Memory and disk
 * hold the same entries. When snapshots are taken, and how many entries stay in the log after one, limits both.
 * Applied entries are kept as bytes.
 */
import { assert } from '@cluster/core';
import { isPackable, PackedEntries } from './packed-entries.ts';
import type { Entry, LogBase } from './types.ts';

/** The part of the log that checkers may read. */
export interface LogView {
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** Bytes of all entries in the log. */
  readonly bytes: number;
  /** 0 for index 0; undefined for an index outside the log. */
  termAt(index: number): number | undefined;
  entryAt(index: number): Entry | undefined;
}

/** Estimated bytes of an entry besides its command, on the wire and in memory. */
const entryOverheadBytes = 32;

export const entryBytes = (entry: { readonly command: Uint8Array }): number =>
  entry.command.length + entryOverheadBytes;

export interface LogCheckpoint {
  readonly base: LogBase;
  readonly entries: readonly Entry[];
}

const fromTheStart: LogBase = { index: 0, term: 0 };
/** This many applied entries stay objects, because the last ones are read often. */
const recentEntries = 8;
/** A log that gets no entry for this long releases its spare memory. */
const idleMs = 10_000;

export class RaftLog implements LogView {
  #base = fromTheStart;
  // The two arrays may be longer. They keep their size, because regrowing after each snapshot would create much garbage.
  #count = 0;
  // A number is the position of an entry in `#packed`.
  #entries: (Entry | number)[] = [];
  // For each entry, the total bytes of all entries up to and including it.
  #bytes: number[] = [];
  #packed = new PackedEntries();
  // Entries after this index are objects, and have not been offered to `#packed` yet.
  #packedIndex = 0;
  // The last index, and since when it has been that.
  #seen = { index: 0, sinceMs: 0 };

  /** The last entry before the log begins. */
  get base(): LogBase {
    return this.#base;
  }

  get firstIndex(): number {
    return this.#base.index + 1;
  }

  get lastIndex(): number {
    return this.#base.index + this.#count;
  }

  get lastTerm(): number {
    return this.termAt(this.lastIndex) as number;
  }

  get bytes(): number {
    return this.#bytesUpTo(this.lastIndex);
  }

  termAt(index: number): number | undefined {
    if (index === this.#base.index) return this.#base.term;
    const entry = this.#keptAt(index);
    return typeof entry === 'number' ? this.#packed.termAt(entry) : entry?.term;
  }

  entryAt(index: number): Entry | undefined {
    const entry = this.#keptAt(index);
    return typeof entry === 'number' ? this.#packed.entryAt(entry, index) : entry;
  }

  /**
   * Whether the log has an entry with this index and term. If so, it also has everything before that entry (log
   * matching, thesis 3.5).
   */
  has(index: number, term: number): boolean {
    return this.termAt(index) === term;
  }

  /** Whether a log with this last entry is at least as up to date as this one (thesis 3.6.1). */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  append(entries: readonly Entry[]): void {
    let { lastTerm, bytes } = this;
    for (const entry of entries) {
      const { index, term } = entry;
      assert(index === this.lastIndex + 1, 'the log has no gap', { index, lastIndex: this.lastIndex });
      assert(term >= lastTerm, 'terms never decrease along the log', { index, term, lastTerm });
      lastTerm = term;
      this.#entries[this.#count] = entry;
      this.#bytes[this.#count++] = bytes += entryBytes(entry);
    }
  }

  /** The entries up to this index are applied. They never change any more, and are seldom read. */
  applied(index: number): void {
    for (; this.#packedIndex < index - recentEntries; this.#packedIndex++) {
      const at = this.#packedIndex - this.#base.index;
      const entry = this.#entries[at] as Entry;
      if (isPackable(entry)) this.#entries[at] = this.#packed.add(entry);
    }
  }

  /** Call it periodically. */
  releaseUnused(nowMs: number): void {
    if (this.#seen.index !== this.lastIndex) this.#seen = { index: this.lastIndex, sinceMs: nowMs };
    if (nowMs - this.#seen.sinceMs < idleMs) return;
    this.#packed.dropSpare();
    this.#entries.length = this.#bytes.length = this.#count;
  }

  truncateAfter(index: number): void {
    assert(index >= this.#base.index, 'a snapshot is never truncated', {
      index,
      baseIndex: this.#base.index,
    });
    this.#packedIndex = Math.min(this.#packedIndex, index);
    this.#shortenTo(index - this.#base.index);
  }

  /**
   * Drops the entries up to `base`, which a snapshot covers. The entries after it stay only if the log has a matching
   * entry at `base` (thesis 5.1).
   */
  rebase(base: LogBase): void {
    if (!this.has(base.index, base.term)) return this.restore({ base, entries: [] });
    const dropped = base.index - this.#base.index;
    const droppedBytes = this.#bytesUpTo(base.index);
    for (let at = dropped; at < this.#count; at++) {
      this.#entries[at - dropped] = this.#entries[at] as Entry | number;
      this.#bytes[at - dropped] = (this.#bytes[at] as number) - droppedBytes;
    }
    this.#shortenTo(this.#count - dropped);
    this.#base = base;
    this.#packed.dropUpTo(base.index);
    this.#packedIndex = Math.max(this.#packedIndex, base.index);
  }

  /** Bytes of the entries after this index. */
  bytesAfter(after: number): number {
    return this.bytes - this.#bytesUpTo(after);
  }

  /** Entries from `from` to at most `to`, at most `bytesMax` together, but at least one entry. */
  slice(from: number, to: number, bytesMax: number): readonly Entry[] {
    const before = this.#bytesUpTo(from - 1);
    const start = this.#at(from);
    const limit = this.#at(Math.min(to, this.lastIndex)) + 1;
    let end = start + 1;
    while (end < limit && (this.#bytes[end] ?? 0) - before <= bytesMax) end++;
    return this.#between(start, Math.min(end, limit));
  }

  /**
   * Finds how far another log that has (index, term) can match this log: the last index not above `index` whose term is not above
   * `term`. This skips a whole term at a time, instead of backtracking entry by entry.
   *
   * @returns null if that index would be before the base, where the terms are not known any more.
   */
  lastAtMost(index: number, term: number): number | null {
    for (let at = Math.min(index, this.lastIndex); at >= this.#base.index; at--) {
      if ((this.termAt(at) ?? 0) <= term) return at;
    }
    return null;
  }

  /** @param hasCommands false: packed entries show only their term and kind, which takes next to no time. */
  checkpoint(hasCommands = true): LogCheckpoint {
    const base = this.#base;
    if (hasCommands) return { base, entries: this.#between(0, this.#count) };
    let blank: Entry = { index: 0, term: 0, kind: 'command', session: null, command: new Uint8Array(0) };
    const entries = this.#entries.slice(0, this.#count).map((entry) => {
      if (typeof entry !== 'number') return entry;
      const term = this.#packed.termAt(entry);
      return term === blank.term ? blank : (blank = { ...blank, term });
    });
    return { base, entries };
  }

  restore({ base, entries }: LogCheckpoint): void {
    this.#base = base;
    this.#count = 0;
    this.#entries = [];
    this.#bytes = [];
    this.#packed = new PackedEntries();
    this.append(entries);
    // These objects are already in the old generation, and packing them all would delay startup.
    this.#packedIndex = this.lastIndex;
  }

  #shortenTo(count: number): void {
    this.#entries.fill(0, count, this.#count);
    this.#count = count;
  }

  #keptAt(index: number): Entry | number | undefined {
    return this.#holds(index) ? this.#entries[this.#at(index)] : undefined;
  }

  #holds(index: number): boolean {
    return index > this.#base.index && index <= this.lastIndex;
  }

  #between(start: number, end: number): readonly Entry[] {
    const entries = this.#entries.slice(start, end);
    const first = this.firstIndex + start;
    if (first > this.#packedIndex) return entries as Entry[];
    return entries.map((_, at) => this.entryAt(first + at) as Entry);
  }

  #at(index: number): number {
    return index - this.#base.index - 1;
  }

  #bytesUpTo(index: number): number {
    return this.#holds(index) ? (this.#bytes[this.#at(index)] as number) : 0;
  }
}
