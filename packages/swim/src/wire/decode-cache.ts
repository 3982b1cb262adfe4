/**
 * A cache of decoded values by their bytes. In a pool of any size, the same few names, addresses and claims arrive again and again:
 * a claim arrives a dozen times, because every member forwards it. Decoding them is most of the work for a packet.
 *
 * The cache has two slots for each hash of the bytes. A new entry takes the first slot, and moves the old one to the second. So the
 * cache is bounded, needs no clean-up, and usually costs one comparison. Callers share the values, and must not change them.
 *
 * Rejected: a Map with string keys, which needs the bytes decoded before it can search; and one slot for each hash, which loses a
 * fifth of 2,000 claims in 8,192 slots.
 */

// Longer bytes are rarely repeated, and would allow the cache to take much memory.
const keyBytesMax = 512;
// Enough for a small pool. After as many misses, the cache is reset to its full size.
const firstSlots = 512;

interface Entry<T> {
  readonly key: Uint8Array;
  readonly value: T;
}

export class DecodeCache<T> {
  readonly #slotsMax: number;
  /** The hashes of the entries, so that an entry with another hash need not be compared. */
  #hashes = new Int32Array(0);
  readonly #entries: (Entry<T> | undefined)[] = [];
  #misses = 0;

  /** @param slotsMax a power of two. */
  constructor(slotsMax: number) {
    this.#slotsMax = slotsMax;
    this.#begin(Math.min(slotsMax, firstSlots));
  }

  #begin(slots: number): void {
    this.#hashes = new Int32Array(slots);
    // Array.from takes milliseconds for this.
    this.#entries.length = 0;
    this.#entries.length = slots;
  }

  /**
   * Returns the cached value of the bytes, or decodes them.
   * @param read decodes the bytes. It must be pure, because its result is reused. It gets a copy that it may store. When it throws, nothing
   * is cached.
   */
  get(bytes: Uint8Array, read: (bytes: Uint8Array) => T, from = 0, to = bytes.length): T {
    if (to - from > keyBytesMax) return read(bytes.slice(from, to));
    if (this.#misses > this.#hashes.length && this.#hashes.length < this.#slotsMax)
      this.#begin(this.#slotsMax);
    const sum = hash(bytes, from, to);
    const first = sum & (this.#hashes.length - 2);
    for (let slot = first; slot <= first + 1; slot++) {
      if (this.#hashes[slot] !== sum) continue;
      const entry = this.#entries[slot];
      if (entry !== undefined && isAt(entry.key, bytes, from, to)) return entry.value;
    }
    // Copied, because the owner of the packet may reuse its buffer.
    const key = bytes.slice(from, to);
    const value = read(key);
    this.#misses++;
    this.#hashes[first + 1] = this.#hashes[first] as number;
    this.#entries[first + 1] = this.#entries[first];
    this.#hashes[first] = sum;
    this.#entries[first] = { key, value };
    return value;
  }
}

function isAt(key: Uint8Array, bytes: Uint8Array, from: number, to: number): boolean {
  if (key.length !== to - from) return false;
  for (let i = 0; i < key.length; i++) if (key[i] !== bytes[from + i]) return false;
  return true;
}

/** FNV-1a, with the high bits folded in. */
function hash(bytes: Uint8Array, from: number, to: number): number {
  let sum = 0x811c9dc5;
  for (let i = from; i < to; i++) sum = Math.imul(sum ^ (bytes[i] as number), 0x01000193);
  return sum ^ (sum >>> 15);
}
