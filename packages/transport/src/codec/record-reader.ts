/** Reads what `record-writer.ts` writes. It checks nothing: `scanMsgpack` must have passed the bytes. */
import { generate, quoted } from './generate.ts';

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
/** A longer text is read faster by the decoder than by a loop. */
const shortTextMax = 48;
/** For each length, a list for the characters of a text. */
const characters = Array.from({ length: shortTextMax + 1 }, (_, length) => Array.from({ length }, () => 0));
const numberBytes = new Uint8Array(8);
const numberView = new DataView(numberBytes.buffer);
const nothing = new Uint8Array(0);

/** A field of this name would set the prototype of an object, and zod would not check its value. */
const safeName = (name: string): string => (name === '__proto__' ? '__proto_' : name);

/** Gives a function that makes an object with these fields of the next values. */
const recordOf = (fields: readonly string[], next: () => unknown): (() => object) =>
  generate(`() => ({ ${fields.map((field) => `${quoted(field)}: next()`).join()} })`, { next }) ??
  (() => Object.fromEntries(fields.map((field) => [field, next()])));

/** Makes values of bytes. Records and maps become plain objects. */
export class RecordReader {
  readonly #records: readonly (() => object)[];
  readonly #copiesBytes: boolean;
  #bytes: Uint8Array = nothing;
  #at = 0;

  constructor(structures: readonly (readonly string[])[], copiesBytes: boolean) {
    const next = (): unknown => this.#value();
    this.#records = structures.map((fields) => recordOf(fields.map(safeName), next));
    this.#copiesBytes = copiesBytes;
  }

  /** @throws Error for a key of a map that has no name. */
  read(bytes: Uint8Array): unknown {
    this.#bytes = bytes;
    this.#at = 0;
    const value = this.#value();
    this.#bytes = nothing;
    return value;
  }

  #value(): unknown {
    const sign = this.#bytes[this.#at++] as number;
    if (sign < 0x40) return sign;
    if (sign < 0x80) return (this.#records[sign - 0x40] as () => object)();
    if (sign < 0x90) return this.#map(sign - 0x80);
    if (sign < 0xa0) return this.#list(sign - 0x90);
    if (sign < 0xc0) return this.#text(sign - 0xa0);
    if (sign === 0xc0) return null;
    if (sign < 0xc4) return sign === 0xc3;
    if (sign < 0xc7) return this.#byteField(this.#unsigned(1 << (sign - 0xc4)));
    if (sign < 0xd9) return this.#number(sign);
    if (sign < 0xdc) return this.#text(this.#unsigned(1 << (sign - 0xd9)));
    if (sign < 0xde) return this.#list(this.#unsigned(2 << (sign - 0xdc)));
    if (sign < 0xe0) return this.#map(this.#unsigned(2 << (sign - 0xde)));
    return sign - 0x100;
  }

  #map(size: number): object {
    const entries: Record<string, unknown> = {};
    for (let i = 0; i < size; i++) {
      const key = this.#value();
      if (typeof key === 'object' && key !== null) throw new Error('the key of a map is no text or number');
      entries[safeName(String(key))] = this.#value();
    }
    return entries;
  }

  #list(length: number): unknown[] {
    // oxlint-disable-next-line unicorn/no-new-array -- a list that grows takes room for 17 items at once
    const items = new Array<unknown>(length);
    for (let i = 0; i < length; i++) items[i] = this.#value();
    return items;
  }

  #text(length: number): string {
    const codes = length <= shortTextMax ? asciiOf(this.#bytes, this.#at, length) : null;
    if (codes === null) return decoder.decode(this.#view(length));
    this.#at += length;
    return String.fromCharCode.apply(null, codes);
  }

  #byteField(length: number): Uint8Array {
    const view = this.#view(length);
    return this.#copiesBytes ? view.slice() : view;
  }

  /** Also of a Buffer, it is a plain array. */
  #view(length: number): Uint8Array {
    const { buffer, byteOffset } = this.#bytes;
    const view = new Uint8Array(buffer, byteOffset + this.#at, length);
    this.#at += length;
    return view;
  }

  #number(sign: number): number | bigint {
    if (sign >= 0xcc && sign < 0xcf) return this.#unsigned(1 << (sign - 0xcc));
    if (sign >= 0xd0 && sign < 0xd3) {
      const bytes = 1 << (sign - 0xd0);
      const unusedBits = 32 - 8 * bytes;
      return (this.#unsigned(bytes) << unusedBits) >> unusedBits;
    }
    for (let i = 0; i < (sign === 0xca ? 4 : 8); i++) numberBytes[i] = this.#bytes[this.#at++] as number;
    if (sign === 0xca) return numberView.getFloat32(0);
    if (sign === 0xcb) return numberView.getFloat64(0);
    return sign === 0xcf ? numberView.getBigUint64(0) : numberView.getBigInt64(0);
  }

  #unsigned(bytes: number): number {
    let value = 0;
    for (let i = 0; i < bytes; i++) value = (value << 8) | (this.#bytes[this.#at++] as number);
    return value >>> 0;
  }
}

/** The characters, until the next call. Null: the text is not ASCII. */
function asciiOf(bytes: Uint8Array, from: number, length: number): number[] | null {
  const codes = characters[length] as number[];
  for (let i = 0; i < length; i++) {
    const code = bytes[from + i] as number;
    if (code >= 0x80) return null;
    codes[i] = code;
  }
  return codes;
}
