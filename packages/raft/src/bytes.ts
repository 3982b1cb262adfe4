/** Little-endian writing and bounds-checked reading, for the wire and for the write-ahead log. */

// No index, term or sequence gets larger than this. Refusing larger integers keeps sums exact.
export const integerMax = 2 ** 52;

const textEncoder = new TextEncoder();
const textDecoder = new TextDecoder('utf-8', { fatal: true });

/** A copy with its own `ArrayBuffer`. A Buffer stays a Buffer, although its own `slice` would not copy. */
export const copyOf = (bytes: Uint8Array): Uint8Array => Uint8Array.prototype.slice.call(bytes);

/** As `copyOf`, but never a Buffer. */
export const plainCopyOf = (bytes: Uint8Array): Uint8Array => new Uint8Array(bytes);

/** A copy of a typed array that is longer by a quarter, and by at least 16 items. */
export function grown<T extends Uint32Array | Float64Array>(array: T, type: new (length: number) => T): T {
  const larger = new type(array.length + Math.max(16, array.length >> 2));
  larger.set(array);
  return larger;
}

export class ByteWriter {
  #bytes: Uint8Array;
  #view: DataView;
  #length = 0;

  constructor(capacity = 256) {
    this.#bytes = new Uint8Array(capacity);
    this.#view = new DataView(this.#bytes.buffer);
  }

  get length(): number {
    return this.#length;
  }

  get capacity(): number {
    return this.#bytes.length;
  }

  /** The bytes written so far. Valid until the next write or reset. */
  view(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** The bytes written so far, as a copy. */
  take(): Uint8Array {
    return this.#bytes.slice(0, this.#length);
  }

  reset(): void {
    this.#length = 0;
  }

  /** Skips the next bytes, which keep what was written there before the last reset. */
  skip(count: number): void {
    this.#advance(count);
  }

  u8(value: number): void {
    // The position has to be computed first, because making room may replace the buffer and its view.
    const at = this.#advance(1);
    this.#view.setUint8(at, value);
  }

  u16(value: number): void {
    const at = this.#advance(2);
    this.#view.setUint16(at, value, true);
  }

  u32(value: number): void {
    const at = this.#advance(4);
    this.#view.setUint32(at, value, true);
  }

  /** Writes a non-negative integer of up to 52 bits in eight bytes. */
  u64(value: number): void {
    const at = this.#advance(8);
    // Each call keeps the lowest 32 bits of the integer part.
    this.#view.setUint32(at, value, true);
    this.#view.setUint32(at + 4, value / 0x1_0000_0000, true);
  }

  f64(value: number): void {
    const at = this.#advance(8);
    this.#view.setFloat64(at, value, true);
  }

  raw(bytes: Uint8Array): void {
    const at = this.#advance(bytes.length);
    this.#bytes.set(bytes, at);
  }

  /** Writes the length (32 bits), then the bytes. */
  blob(bytes: Uint8Array): void {
    this.u32(bytes.length);
    this.raw(bytes);
  }

  /** Writes a name of at most 255 bytes. */
  name(text: string): void {
    const bytes = textEncoder.encode(text);
    this.u8(bytes.length);
    this.raw(bytes);
  }

  /** Writes zeros up to the next multiple of `step`. */
  align(step: number): void {
    const rest = this.#length % step;
    if (rest === 0) return;
    // A call of `fill` takes longer than these few bytes.
    for (let at = this.#advance(step - rest); at < this.#length; at++) this.#bytes[at] = 0;
  }

  /** Overwrites four bytes that were written before. */
  patchU32(at: number, value: number): void {
    this.#view.setUint32(at, value, true);
  }

  #advance(count: number): number {
    const at = this.#length;
    const end = at + count;
    if (end > this.#bytes.length) this.#grow(end);
    this.#length = end;
    return at;
  }

  #grow(bytesMin: number): void {
    const larger = new Uint8Array(Math.max(bytesMin, this.#bytes.length * 2));
    larger.set(this.view());
    this.#bytes = larger;
    this.#view = new DataView(larger.buffer);
  }
}

// These functions use no DataView: creating one takes longer than reading a few bytes through it, and a log has many
// small frames.
const u16At = (bytes: Uint8Array, at: number): number =>
  (bytes[at] as number) | ((bytes[at + 1] as number) << 8);

/** The integer in the four bytes at `at`, which have to exist. */
export const u32At = (bytes: Uint8Array, at: number): number =>
  (u16At(bytes, at) | (u16At(bytes, at + 2) << 16)) >>> 0;

/**
 * Reads untrusted bytes. A read past the end or of an impossible value returns zero and marks the reader as failed. So
 * a decoder can read all fields without checking each, and check `failed` once at the end.
 */
export class ByteReader {
  #bytes: Uint8Array;
  #lends: boolean;
  #at: number;
  #failed = false;

  /**
   * @param lends whether blobs are views of the bytes instead of copies. Keeping such a blob keeps all of the bytes in
   * memory.
   * @param at where to begin.
   */
  constructor(bytes: Uint8Array, lends = false, at = 0) {
    this.#at = at;
    this.#bytes = bytes;
    this.#lends = lends;
  }

  get failed(): boolean {
    return this.#failed;
  }

  get remaining(): number {
    return this.#bytes.length - this.#at;
  }

  get at(): number {
    return this.#at;
  }

  /** Copies the bytes once, so that many blobs need no copy of their own. They are views of that copy. */
  copyOnce(): void {
    // `slice` of a Buffer would not copy.
    if (!this.#lends) this.#bytes = new Uint8Array(this.#bytes);
    this.#lends = true;
  }

  fail(): void {
    this.#failed = true;
  }

  u8(): number {
    return this.#has(1) ? (this.#bytes[this.#at++] as number) : 0;
  }

  u16(): number {
    if (!this.#has(2)) return 0;
    this.#at += 2;
    return u16At(this.#bytes, this.#at - 2);
  }

  u32(): number {
    if (!this.#has(4)) return 0;
    this.#at += 4;
    return u32At(this.#bytes, this.#at - 4);
  }

  u64(): number {
    if (!this.#has(8)) return 0;
    this.#at += 8;
    const high = u32At(this.#bytes, this.#at - 4);
    const low = u32At(this.#bytes, this.#at - 8);
    // V8 would treat the sum as a double, and box each index and term of the log on the heap.
    if (high === 0) return low;
    const value = high * 0x1_0000_0000 + low;
    if (value <= integerMax) return value;
    this.#failed = true;
    return 0;
  }

  f64(): number {
    if (!this.#has(8)) return 0;
    this.#at += 8;
    return new DataView(this.#bytes.buffer, this.#bytes.byteOffset).getFloat64(this.#at - 8, true);
  }

  /** Reads a byte that has to be 0 or 1. */
  flag(): boolean {
    const byte = this.u8();
    if (byte > 1) this.#failed = true;
    return byte === 1;
  }

  /** Reads a blob. It is a copy unless the reader lends, so that keeping it does not keep a whole packet in memory. */
  blob(): Uint8Array {
    const length = this.u32();
    if (!this.#has(length)) return new Uint8Array(0);
    this.#at += length;
    const start = this.#at - length;
    const view = this.#bytes.subarray(start, this.#at);
    return this.#lends ? view : new Uint8Array(view);
  }

  name(): string {
    const length = this.u8();
    if (!this.#has(length)) return '';
    this.#at += length;
    try {
      return textDecoder.decode(this.#bytes.subarray(this.#at - length, this.#at));
    } catch {
      this.#failed = true;
      return '';
    }
  }

  align(step: number): void {
    const rest = this.#at % step;
    if (rest === 0 || !this.#has(step - rest)) return;
    this.#at += step - rest;
  }

  #has(count: number): boolean {
    if (!this.#failed && count <= this.#bytes.length - this.#at) return true;
    this.#failed = true;
    return false;
  }
}
