/**
 * Packs values as msgpack with fixed shared structures. A packed record contains no field names, and decodes two to three
 * times as fast as a map.
 *
 * Bytes are scanned before they are read, so a peer can send only plain values and known structures.
 */
import { scanMsgpack } from '@cluster/core';
import { RecordReader } from './record-reader.ts';
import { RecordWriter, type StructureTree, treeOf } from './record-writer.ts';

/** Which records a packer knows, and how large they may be. */
export interface RecordPackerOptions {
  /** The names of the fields of each structure. Its position is its number on the wire. */
  readonly structures: readonly (readonly string[])[];
  /** Packed bytes at most. */
  readonly bytesMax: number;
  /** Byte fields of what is unpacked are copies, and not views into the packed bytes. */
  readonly copyBytes: boolean;
}

/** After a larger value, a packer gives up its memory. */
const keptBytesMax = 4 * 1024 * 1024;

/** Packs plain objects as records of their structure, and each `Map` with its keys. */
export class RecordPacker {
  readonly #bytesMax: number;
  readonly #fieldCounts: readonly number[];
  readonly #structures: StructureTree;
  readonly #reader: RecordReader;
  /** For bytes that stay, and for borrowed ones. Null while one is at work: a getter of a value may pack, too. */
  readonly #writers: [RecordWriter | null, RecordWriter | null] = [null, null];

  constructor({ structures, bytesMax, copyBytes }: RecordPackerOptions) {
    this.#bytesMax = bytesMax;
    this.#fieldCounts = structures.map(({ length }) => length);
    this.#structures = treeOf(structures);
    this.#reader = new RecordReader(structures, copyBytes);
  }

  /**
   * @param value whose objects have the fields of a structure, in its order.
   * @param isBorrowed the next packing may overwrite the result. Otherwise it stays, in a block that lives as long
   * as any result in it.
   * @param headBytes so many bytes before the value are for the caller to fill.
   * @throws Error when it is too large, or holds a value that `unpack` could not read.
   */
  pack(value: unknown, isBorrowed: boolean, headBytes = 0): Uint8Array {
    const use = isBorrowed ? 1 : 0;
    const writer = this.#writers[use] ?? new RecordWriter(this.#structures, this.#bytesMax);
    this.#writers[use] = null;
    const bytes = writer.write(value, headBytes, isBorrowed);
    if (bytes.length - headBytes > this.#bytesMax)
      throw new Error(`it takes ${bytes.length} bytes, and ${this.#bytesMax} are allowed`);
    if (bytes.length <= keptBytesMax) this.#writers[use] = writer;
    return bytes;
  }

  /** @throws Error that says why the bytes are refused. */
  unpack(bytes: Uint8Array): unknown {
    if (bytes.length > this.#bytesMax)
      throw new Error(`${bytes.length} bytes are more than ${this.#bytesMax}`);
    const problem = scanMsgpack(bytes, this.#fieldCounts);
    if (problem !== null) throw new Error(problem);
    return this.#reader.read(bytes);
  }
}

/** A hash for the handshake: FNV-1a over UTF-16 units, 64 bits. It tells versions apart, and protects against nobody. */
export function codecHashOf(description: unknown): string {
  const text = JSON.stringify(description);
  let hash = 0xcbf29ce484222325n;
  for (let i = 0; i < text.length; i++)
    hash = BigInt.asUintN(64, (hash ^ BigInt(text.charCodeAt(i))) * 0x100000001b3n);
  return hash.toString(16).padStart(16, '0');
}
