/**
 * Writes plain values as msgpack. An object is the number of its structure, from `0x40` on, and then its values. These are the bytes
 * that msgpackr writes with shared structures, as released versions did.
 */

/** The structures of a packer as a tree, with one branch for each field that may come next. */
export interface StructureTree {
  readonly field: string;
  readonly branches: StructureTree[];
  /** Of the structure that ends here; -1: none does. */
  number: number;
}

export function treeOf(structures: readonly (readonly string[])[]): StructureTree {
  const root: StructureTree = { field: '', branches: [], number: -1 };
  for (const [number, fields] of structures.entries()) {
    let tree = root;
    for (const field of fields) {
      if (branchOf(tree, field) === null) tree.branches.push({ field, branches: [], number: -1 });
      tree = branchOf(tree, field) as StructureTree;
    }
    tree.number = number;
  }
  return root;
}

function branchOf({ branches }: StructureTree, field: string): StructureTree | null {
  for (let i = 0; i < branches.length; i++)
    if (branches[i]?.field === field) return branches[i] as StructureTree;
  return null;
}

const blockBytes = 16_384;
/** Room for a sign and the longest number. */
const signBytesMax = 9;
/** A longer text is written faster by the encoder than by a loop. */
const shortTextMax = 63;
const encoder = new TextEncoder();

/** Fills blocks of memory with one value after another. */
export class RecordWriter {
  readonly #structures: StructureTree;
  readonly #bytesMax: number;
  #memory = new ArrayBuffer(0);
  #block = new Uint8Array(0);
  #view = new DataView(this.#memory);
  #start = 0;
  #at = 0;

  /** @param bytesMax it gives up on a value that is far larger, whose copy could take seconds and all memory. */
  constructor(structures: StructureTree, bytesMax: number) {
    this.#structures = structures;
    this.#bytesMax = bytesMax;
  }

  /**
   * @param reuses it may overwrite what it has written before.
   * @throws Error for a value that is not plain, or an object without a structure.
   */
  write(value: unknown, headBytes: number, reuses: boolean): Uint8Array {
    // The block is empty if the caller has transferred an earlier result to a thread.
    if (this.#block.length === 0) this.#block = new Uint8Array(0);
    this.#start = this.#at = reuses ? 0 : Math.min(this.#at, this.#block.length);
    this.#makeRoom(headBytes);
    this.#at += headBytes;
    this.#value(value);
    return new Uint8Array(this.#memory, this.#start, this.#at - this.#start);
  }

  #makeRoom(bytes: number): void {
    if (this.#at + bytes > this.#block.length) this.#moveToNewBlock(bytes);
  }

  #moveToNewBlock(bytes: number): void {
    const written = this.#block.subarray(this.#start, this.#at);
    // A text asks for up to three times what it takes.
    if (written.length + bytes / 3 > this.#bytesMax + blockBytes)
      throw new Error(`it takes more than ${this.#bytesMax} bytes, and ${this.#bytesMax} are allowed`);
    this.#memory = new ArrayBuffer(2 * written.length + bytes + blockBytes);
    this.#block = new Uint8Array(this.#memory);
    this.#view = new DataView(this.#memory);
    this.#block.set(written);
    this.#start = 0;
    this.#at = written.length;
  }

  #value(value: unknown): void {
    this.#makeRoom(signBytesMax);
    if (typeof value === 'string') this.#text(value);
    else if (typeof value === 'number') this.#number(value);
    else if (typeof value === 'boolean') this.#block[this.#at++] = value ? 0xc3 : 0xc2;
    else if (value === null) this.#block[this.#at++] = 0xc0;
    else if (typeof value === 'object') this.#object(value);
    else if (typeof value === 'bigint') this.#bigint(value);
    else throw new Error(`it holds a value of the type ${typeof value}`);
  }

  #object(value: object): void {
    if (value instanceof Uint8Array) this.#bytes(value);
    else if (Array.isArray(value)) this.#list(value);
    else if (value.constructor === Object) this.#record(value);
    else if (value instanceof Map) this.#map(value);
    else if (value instanceof Set) this.#list([...value]);
    else if (value instanceof ArrayBuffer) this.#bytes(new Uint8Array(value));
    else if (ArrayBuffer.isView(value))
      this.#bytes(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
    else if (value instanceof Date) throw new Error('it holds a Date: send a number or a text');
    else if ('toJSON' in value && typeof value.toJSON === 'function') this.#value(value.toJSON());
    else this.#record(value);
  }

  #record(value: object): void {
    // The block may change before the number is known.
    const offset = this.#at++ - this.#start;
    let tree = this.#structures;
    for (const field in value) {
      const next = branchOf(tree, field);
      if (next !== null) {
        tree = next;
        this.#value((value as Record<string, unknown>)[field]);
      } else if (Object.hasOwn(value, field)) throw withoutStructure(value);
    }
    if (tree.number === -1) throw withoutStructure(value);
    this.#block[this.#start + offset] = 0x40 + tree.number;
  }

  #list(items: readonly unknown[]): void {
    const { length } = items;
    if (length < 16) this.#block[this.#at++] = 0x90 + length;
    else this.#wide(0xdc, length);
    for (let i = 0; i < length; i++) this.#value(items[i]);
  }

  #map(entries: ReadonlyMap<unknown, unknown>): void {
    if (entries.size < 16) this.#block[this.#at++] = 0x80 + entries.size;
    else this.#wide(0xde, entries.size);
    for (const [key, item] of entries) {
      this.#value(key);
      this.#value(item);
    }
  }

  #bytes(bytes: Uint8Array): void {
    const { length } = bytes;
    this.#unsigned(0xc4, length);
    this.#makeRoom(length);
    this.#block.set(bytes, this.#at);
    this.#at += length;
  }

  /** Most texts are ASCII, which has as many bytes as characters. */
  #text(text: string): void {
    const { length } = text;
    this.#makeRoom(signBytesMax + length);
    const isCopied = length <= shortTextMax && copyAscii(text, this.#block, this.#at + textSignBytes(length));
    const bytes = isCopied ? length : this.#encodeBehindSign(text);
    if (bytes < 32) this.#block[this.#at++] = 0xa0 + bytes;
    else this.#unsigned(0xd9, bytes);
    this.#at += bytes;
  }

  /** Encodes a text, and leaves the position where its sign belongs. @returns its bytes. */
  #encodeBehindSign(text: string): number {
    const offset = this.#at - this.#start;
    const guessedSignBytes = textSignBytes(text.length);
    this.#at += guessedSignBytes;
    const read = this.#encode(text);
    // Only what did not fit gets room for the worst case: new memory costs more than the encoding.
    this.#makeRoom(signBytesMax + 3 * (text.length - read));
    if (read < text.length) this.#encode(text.slice(read));
    const from = this.#start + offset + guessedSignBytes;
    const bytes = this.#at - from;
    this.#at = this.#start + offset;
    const to = this.#at + textSignBytes(bytes);
    if (to !== from) this.#block.copyWithin(to, from, from + bytes);
    return bytes;
  }

  /** Encodes as much as fits into the block. @returns how many characters that were. */
  #encode(text: string): number {
    const { read, written } = encoder.encodeInto(text, new Uint8Array(this.#memory, this.#at));
    this.#at += written;
    return read;
  }

  #number(value: number): void {
    if (value >= -32 && value < 0x40 && value >> 0 === value) this.#block[this.#at++] = value;
    else if (value >>> 0 === value) this.#unsigned(0xcc, value);
    else if (value >> 0 !== value) this.#view.setFloat64(this.#afterSign(0xcb, 8), value);
    else if (value >= -0x80) this.#view.setInt8(this.#afterSign(0xd0, 1), value);
    else if (value >= -0x8000) this.#view.setInt16(this.#afterSign(0xd1, 2), value);
    else this.#view.setInt32(this.#afterSign(0xd2, 4), value);
  }

  #bigint(value: bigint): void {
    if (BigInt.asIntN(64, value) === value) this.#view.setBigInt64(this.#afterSign(0xd3, 8), value);
    else if (BigInt.asUintN(64, value) === value) this.#view.setBigUint64(this.#afterSign(0xcf, 8), value);
    else throw new Error('it holds a bigint of more than 64 bits');
  }

  /** @param sign of a number of one byte. The next two signs are for two and four bytes. */
  #unsigned(sign: number, value: number): void {
    if (value < 0x100) this.#block[this.#afterSign(sign, 1)] = value;
    else this.#wide(sign + 1, value);
  }

  /** @param sign of a number of two bytes. The next sign is for four bytes. */
  #wide(sign: number, value: number): void {
    if (value < 0x10000) this.#view.setUint16(this.#afterSign(sign, 2), value);
    else this.#view.setUint32(this.#afterSign(sign + 1, 4), value);
  }

  /** Writes a sign, and returns the place of the bytes that follow it. */
  #afterSign(sign: number, bytes: number): number {
    const at = this.#at;
    this.#block[at] = sign;
    this.#at = at + 1 + bytes;
    return at + 1;
  }
}

function textSignBytes(bytes: number): number {
  if (bytes < 0x100) return bytes < 32 ? 1 : 2;
  return bytes < 0x10000 ? 3 : 5;
}

/** False: the text is not ASCII. */
function copyAscii(text: string, to: Uint8Array, from: number): boolean {
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code >= 0x80) return false;
    to[from + i] = code;
  }
  return true;
}

const withoutStructure = (value: object): Error =>
  new Error(`no structure has the fields ${JSON.stringify(Object.keys(value))}`);
