/**
 * Encodes values with msgpackr's record extension and a fixed list of shared structures. A record contains no field names, so it is
 * smaller and faster to decode than a map.
 */
import { BlockCopier, decodeMsgpack } from '@cluster/core/support';
import { Packr, Unpackr } from 'msgpackr';
import { type PackOptions, packValue, retainedBytesMax, tooLarge } from './packing.ts';

/** The structures and the size limit of a {@link RecordPacker}. */
export interface RecordPackerOptions {
  /** The field names of each structure, at most 64 structures. The index of a structure is its ID on the wire. */
  readonly structures: readonly (readonly string[])[];
  /** The maximum encoded size in bytes. */
  readonly bytesMax: number;
  /** Whether decoded binary fields are copies. Otherwise they are views into the encoded bytes. */
  readonly copyBytes: boolean;
  /** Whether a lone surrogate, the key `__proto__` and a `Map` are errors. Default false. */
  readonly isExact?: boolean;
}

/**
 * With more shared structures, msgpackr writes two-byte IDs, which our wire format does not have. Objects of the remaining structures are
 * therefore written as maps. Both forms are decoded.
 */
const writtenStructuresMax = 32;

/** Encodes plain objects as records of their structure, and each `Map` as a msgpack map. */
export class RecordPacker {
  readonly #options: PackOptions;
  readonly #fieldCounts: readonly number[];
  readonly #packr: Packr;
  readonly #unpackr: Unpackr;
  readonly #copier = new BlockCopier();
  /** Holds the latest borrowed result. */
  #scratch = new Uint8Array(0);

  constructor({ structures, bytesMax, copyBytes, isExact = false }: RecordPackerOptions) {
    // msgpackr stores its own state on these arrays.
    const copies = (): string[][] => structures.map((fields) => [...fields]);
    const written = copies().slice(0, writtenStructuresMax);
    this.#options = { bytesMax, isExact, omitsUndefined: false, checkFields: structureCheck(copies()) };
    this.#fieldCounts = structures.map(({ length }) => length);
    this.#packr = new Packr({
      structures: written,
      maxSharedStructures: written.length,
      maxOwnStructures: 0,
      variableMapSize: true,
    });
    this.#unpackr = new Unpackr({ structures: copies(), mapsAsObjects: true, copyBuffers: copyBytes });
  }

  /**
   * @param value each object in it must have the fields of a structure, in order.
   * @param isBorrowed whether the next borrowed call may overwrite the result. Otherwise small results share a block of memory.
   * @param headBytes the number of bytes to reserve before the value, for the caller to fill.
   * @throws Error if the value is too large, or contains something that `unpack` could not read.
   */
  pack(value: unknown, isBorrowed: boolean, headBytes = 0): Uint8Array {
    const packed = packValue(this.#packr, value, this.#options);
    if (!isBorrowed && headBytes === 0) return this.#copier.copy(packed);
    const length = headBytes + packed.length;
    const bytes = isBorrowed ? this.#borrow(length) : this.#copier.allocate(length);
    bytes.set(packed, headBytes);
    return bytes;
  }

  /** @throws Error that states why the bytes are invalid. */
  unpack(bytes: Uint8Array): unknown {
    if (bytes.length > this.#options.bytesMax) throw tooLarge(`${bytes.length}`, this.#options.bytesMax);
    return decodeMsgpack(this.#unpackr, bytes, this.#fieldCounts);
  }

  #borrow(length: number): Uint8Array {
    if (length > retainedBytesMax) return new Uint8Array(length);
    // The length is also 0 after the caller has transferred a result to another thread.
    if (this.#scratch.length < length) this.#scratch = new Uint8Array(length + (length >> 2) + 1024);
    return this.#scratch.subarray(0, length);
  }
}

/** Returns a function that throws unless the fields are those of a structure. */
function structureCheck(structures: readonly (readonly string[])[]): (fields: readonly string[]) => void {
  const byCount: (readonly string[])[][] = [];
  for (const structure of structures) (byCount[structure.length] ??= []).push(structure);
  return (fields) => {
    if (byCount[fields.length]?.some((known) => known.every((name, i) => name === fields[i])) !== true)
      throw new Error(`no structure has the fields ${JSON.stringify(fields)}`);
  };
}

/** A 64-bit FNV-1a hash of a JSON value, for `codecHashes`. It tells versions apart and is not cryptographic. */
export function codecHashOf(description: unknown): string {
  const text = JSON.stringify(description);
  let hash = 0xcbf29ce484222325n;
  for (let i = 0; i < text.length; i++)
    hash = BigInt.asUintN(64, (hash ^ BigInt(text.charCodeAt(i))) * 0x100000001b3n);
  return hash.toString(16).padStart(16, '0');
}
