/**
 * Reads and writes the binary messages of sessions: big-endian numbers, and text and bytes after their length.
 *
 * The code works byte by byte, without a DataView. Creating a DataView costs more than a message, and makes V8 allocate a buffer outside
 * its heap even for a small array.
 */
import { sessionsError } from '../errors.ts';

const encoder = new TextEncoder();
// With `ignoreBOM` a leading U+FEFF stays: it is part of the text.
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const two32 = 2 ** 32;
const firstBytes = 4096;
const keptBytesMax = 1024 * 1024;

/** Reads four bytes. The caller has checked that they exist. */
export const readU32 = (bytes: Uint8Array, at: number): number =>
  (((bytes[at] as number) << 24) |
    ((bytes[at + 1] as number) << 16) |
    ((bytes[at + 2] as number) << 8) |
    (bytes[at + 3] as number)) >>>
  0;

/** Writes four bytes. The caller has checked that there is room. */
export function writeU32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24;
  bytes[at + 1] = value >>> 16;
  bytes[at + 2] = value >>> 8;
  bytes[at + 3] = value;
}

export function writeNumber(bytes: Uint8Array, at: number, value: number): void {
  writeU32(bytes, at, Math.floor(value / two32));
  writeU32(bytes, at + 4, value >>> 0);
}

/** An integer from 0 to 2^53, in eight bytes. */
export function readNumber(bytes: Uint8Array, at: number): number {
  const high = readU32(bytes, at);
  const low = readU32(bytes, at + 4);
  // V8 would treat the sum as a double, which needs its own heap object.
  return high === 0 ? low : high * two32 + low;
}

/**
 * An intern cache of recently read short ASCII strings, two per hash. Most messages name the same sessions and leases again.
 * Creating a string costs more than reading the rest of a request, and a Map finds an identical string key faster than an equal one.
 */
const recentTexts: string[] = Array.from({ length: 4096 }, () => '');
const recentLengthMax = 64;

/** Null: the string has non-ASCII characters. */
function readAscii(bytes: Uint8Array, start: number, end: number): string | null {
  let hash = 0x811c9dc5;
  for (let at = start; at < end; at++) {
    const unit = bytes[at] as number;
    if (unit > 127) return null;
    hash = Math.imul(hash ^ unit, 0x01000193);
  }
  const place = ((hash >>> 16) ^ hash) & (recentTexts.length - 2);
  const last = recentTexts[place] as string;
  if (isText(last, bytes, start, end)) return last;
  const other = recentTexts[place + 1] as string;
  if (isText(other, bytes, start, end)) return other;
  const text = decoder.decode(bytes.subarray(start, end));
  recentTexts[place] = text;
  recentTexts[place + 1] = last;
  return text;
}

function isText(text: string, bytes: Uint8Array, start: number, end: number): boolean {
  if (text.length !== end - start) return false;
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) !== bytes[start + i]) return false;
  return true;
}

/** Writes messages, one after another, into a buffer that grows as needed. */
export class Packer {
  #bytes = new Uint8Array(firstBytes);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  u8(value: number): this {
    this.#reserve(1);
    this.#bytes[this.#length++] = value;
    return this;
  }

  u16(value: number): this {
    this.#reserve(2);
    this.setU16(this.#length, value);
    this.#length += 2;
    return this;
  }

  u32(value: number): this {
    this.#reserve(4);
    writeU32(this.#bytes, this.#length, value);
    this.#length += 4;
    return this;
  }

  /** An integer from 0 to 2^53, in eight bytes. */
  number(value: number): this {
    this.#reserve(8);
    writeNumber(this.#bytes, this.#length, value);
    this.#length += 8;
    return this;
  }

  text(value: string): this {
    // At most three bytes of UTF-8 for a UTF-16 unit.
    this.#reserve(2 + value.length * 3);
    const start = this.#length + 2;
    let end = start;
    for (let i = 0; i < value.length; i++) {
      const unit = value.charCodeAt(i);
      if (unit > 127) {
        end = start + encoder.encodeInto(value, this.#bytes.subarray(start)).written;
        break;
      }
      this.#bytes[end++] = unit;
    }
    this.setU16(this.#length, end - start);
    this.#length = end;
    return this;
  }

  bytes(value: Uint8Array): this {
    return this.u32(value.length).rest(value);
  }

  /** Begins a part whose length is written before it, as by `bytes`. @returns where the part begins, for `endPart`. */
  beginPart(): number {
    return this.u32(0).length;
  }

  endPart(from: number): void {
    writeU32(this.#bytes, from - 4, this.#length - from);
  }

  /** Writes bytes without their length, as the last part of a message. */
  rest(value: Uint8Array): this {
    this.#reserve(value.length);
    this.#bytes.set(value, this.#length);
    this.#length += value.length;
    return this;
  }

  /** Writes a number at any position, also over an earlier one. */
  setU16(at: number, value: number): void {
    this.#bytes[at] = value >>> 8;
    this.#bytes[at + 1] = value;
  }

  /** Returns a copy of the message, and begins the next one. */
  take(): Uint8Array {
    const message = this.#bytes.slice(0, this.#length);
    this.discard();
    return message;
  }

  /**
   * As `take`, but writes the message into `former` if the lengths are equal. For a small message, a new array costs more than everything
   * else.
   */
  takeOver(former: Uint8Array): Uint8Array {
    if (former.length !== this.#length) return this.take();
    former.set(this.lend());
    return former;
  }

  /** Returns the message without copying it, and begins the next one. The bytes are valid until the packer is used again. */
  lend(): Uint8Array {
    const message = this.#bytes.subarray(0, this.#length);
    this.discard();
    return message;
  }

  /** Drops the present message, and begins the next one. */
  discard(): void {
    this.#length = 0;
    // One large message must not keep its memory for ever.
    if (this.#bytes.length > keptBytesMax) this.#bytes = new Uint8Array(firstBytes);
  }

  #reserve(more: number): void {
    const needed = this.#length + more;
    if (needed <= this.#bytes.length) return;
    const larger = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    larger.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = larger;
  }
}

/** Reads messages. Every read checks the length, so invalid bytes from a peer always cause the same kind of error. */
export class Unpacker {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #at: number;

  /** Reads the bytes from `from` up to `end`. */
  constructor(bytes: Uint8Array, from = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.#at = from;
    this.#end = end;
  }

  get left(): number {
    return this.#end - this.#at;
  }

  u8(): number {
    return this.#bytes[this.#take(1)] as number;
  }

  u16(): number {
    const at = this.#take(2);
    return ((this.#bytes[at] as number) << 8) | (this.#bytes[at + 1] as number);
  }

  u32(): number {
    return readU32(this.#bytes, this.#take(4));
  }

  /** An integer from 0 to 2^53. */
  number(): number {
    const value = readNumber(this.#bytes, this.#take(8));
    if (value > Number.MAX_SAFE_INTEGER) throw refused('a number is out of range');
    return value;
  }

  text(): string {
    const length = this.u16();
    if (length === 0) return '';
    const start = this.#take(length);
    if (length <= recentLengthMax) {
      const text = readAscii(this.#bytes, start, start + length);
      if (text !== null) return text;
    }
    try {
      return decoder.decode(this.#bytes.subarray(start, start + length));
    } catch {
      throw refused('a string is not valid UTF-8');
    }
  }

  /** Returns a view into the message. A caller that stores the bytes has to copy them. */
  bytes(): Uint8Array {
    const length = this.u32();
    const start = this.#take(length);
    return this.#bytes.subarray(start, start + length);
  }

  /** Reads bytes after their length, like `bytes`. For a part that has a form of its own, this costs less than a view. */
  part(): Unpacker {
    const length = this.u32();
    const start = this.#take(length);
    return new Unpacker(this.#bytes, start, start + length);
  }

  rest(): Uint8Array {
    const start = this.#at;
    this.#at = this.#end;
    return this.#bytes.subarray(start, this.#end);
  }

  end(): void {
    if (this.left > 0) throw refused('trailing bytes');
  }

  #take(length: number): number {
    const start = this.#at;
    if (length > this.left) throw refused('truncated message');
    this.#at += length;
    return start;
  }
}

export const refused = (problem: string): ReturnType<typeof sessionsError> =>
  sessionsError('MANAGER_MESSAGE_REFUSED', `Invalid session message: ${problem}.`);
