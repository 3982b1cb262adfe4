/**
 * The bytes of a file, both as the process sees them and as they are on the medium.
 *
 * A list has the changes that are not on the medium yet. A sync writes those to the medium that were complete when it
 * began. At a crash the seed decides which of the others reached the medium anyway: none, all, the oldest, or any of
 * them. Each write may be whole, or torn at a boundary of sectors.
 */
import type { Prng } from '@cluster/core';
import { unreachable } from '@cluster/core/support';
import type { Counters } from '../counters.ts';
import { Pages } from './pages.ts';

// The unit that a disk writes atomically.
const sectorBytes = 512;

export interface WriteChange {
  readonly type: 'write';
  readonly offset: number;
  readonly bytes: Uint8Array;
}

export type Change =
  | WriteChange
  /** Extends with zeros to at least this length. */
  | { readonly type: 'allocate'; readonly length: number }
  /** Truncates, or extends with zeros, to this length. */
  | { readonly type: 'truncate'; readonly length: number };

export class Inode {
  current = new Pages();
  #durable = new Pages();
  #pending: Change[] = [];
  /** The lowest offset that the latest sync has written. All bytes before it are old. */
  #freshFrom = 0;
  /** Writes whose completion has not been reported: a crash may catch them in the middle. */
  readonly inFlight = new Set<Change>();

  /** A file with these bytes, all of them on the medium. */
  static of(bytes: Uint8Array): Inode {
    const inode = new Inode();
    inode.current.write(0, bytes);
    return inode.copy();
  }

  /** An independent copy with the bytes that the process sees, all of them on the medium. */
  copy(): Inode {
    const copy = new Inode();
    copy.current = this.current.copy();
    copy.#durable = this.current.copy();
    copy.#freshFrom = this.current.length;
    return copy;
  }

  apply(change: Change): void {
    applyTo(this.current, change);
    this.#pending.push(change);
  }

  /** Writes these changes to the medium, except those that an overlapping sync has already written. */
  settle(changes: readonly Change[]): void {
    const settled = new Set(changes);
    const fresh = this.#pending.filter((change) => settled.has(change));
    for (const change of fresh) applyTo(this.#durable, change);
    const offsets = fresh.flatMap((change) => (change.type === 'write' ? [change.offset] : []));
    if (offsets.length > 0) this.#freshFrom = Math.min(...offsets);
    this.#pending = this.#pending.filter((change) => !settled.has(change));
  }

  /** The changes that a sync will write if it begins now. */
  pending(): readonly Change[] {
    return [...this.#pending];
  }

  /** After a failed sync the system may mark pages as clean that never reached the medium. A later sync does not write them either. */
  forget(prng: Prng, changes: readonly Change[]): void {
    const lost = new Set(changes.filter(() => prng.chance(0.5)));
    this.#pending = this.#pending.filter((change) => !lost.has(change));
  }

  /** How many bytes at the beginning of the file were on the medium before the latest sync. */
  get oldBytes(): number {
    return Math.min(this.#freshFrom, this.#durable.length);
  }

  /** Flips a bit of the old bytes, both on the medium and in what the process reads from now on. */
  rot(prng: Prng): void {
    const [offset, bit] = [prng.below(this.oldBytes), prng.below(8)];
    this.#durable.flip(offset, bit);
    if (offset < this.current.length) this.current.flip(offset, bit);
  }

  /** The machine has crashed: only what is on the medium remains. */
  crash(prng: Prng, tornRate: number, counters: Counters): void {
    const changes = [...this.#pending, ...this.inFlight];
    const keep = choose(prng, changes.length);
    for (const [index, change] of changes.entries()) {
      if (!keep(index)) {
        counters.add('lostWrites');
        continue;
      }
      if (change.type === 'write' && prng.chance(tornRate)) tear(this.#durable, change, prng, counters);
      else applyTo(this.#durable, change);
    }
    this.#pending = [];
    this.inFlight.clear();
    this.current = this.#durable.copy();
  }

  /** Only the process has ended: everything that it has written stays in the memory of the machine. */
  processDied(prng: Prng): void {
    for (const change of this.inFlight) if (prng.chance(0.5)) this.apply(change);
    this.inFlight.clear();
  }
}

function applyTo(pages: Pages, change: Change): void {
  switch (change.type) {
    case 'write':
      return pages.write(change.offset, change.bytes);
    case 'allocate':
      return pages.setLength(Math.max(change.length, pages.length));
    case 'truncate':
      return pages.setLength(change.length);
    default:
      return unreachable(change);
  }
}

/** Draws which of `count` unsynced changes survive a crash, by their index from the oldest on. */
function choose(prng: Prng, count: number): (index: number) => boolean {
  const prefix = prng.between(0, count);
  const mode = prng.below(4);
  if (mode === 0) return () => false;
  if (mode === 1) return () => true;
  if (mode === 2) return (index) => index < prefix;
  return () => prng.chance(0.5);
}

/** Writes only some sectors of a change: the first few, or any. Each sector is written atomically. */
function tear(
  pages: Pages,
  { offset, bytes }: { readonly offset: number; readonly bytes: Uint8Array },
  prng: Prng,
  counters: Counters,
): void {
  const cuts: number[] = [];
  for (let at = offset; at < offset + bytes.length; at = (Math.floor(at / sectorBytes) + 1) * sectorBytes)
    cuts.push(at);
  const prefix = prng.chance(0.5) ? prng.below(cuts.length) : null;
  let written = 0;
  for (const [index, at] of cuts.entries()) {
    const kept = prefix === null ? prng.chance(0.5) : index < prefix;
    if (!kept) continue;
    written++;
    pages.write(at, bytes.subarray(at - offset, (cuts[index + 1] ?? offset + bytes.length) - offset));
  }
  counters.add(written === 0 ? 'lostWrites' : written === cuts.length ? 'keptWrites' : 'tornWrites');
}
