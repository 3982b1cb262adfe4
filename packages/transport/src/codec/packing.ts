/**
 * Encodes a value with msgpackr, restricted to what `decodeMsgpack` accepts. msgpackr would write `undefined` and dates as extension
 * types, which every receiver rejects, so the sender rejects them first.
 */
import { type Packr, RESET_BUFFER_MODE } from 'msgpackr';

/** The nesting limit of `scanMsgpack`. It also ends cycles. */
const depthMax = 32;
/** msgpackr keeps its buffer for the life of the process. After a larger value, we give it a small one. */
export const retainedBytesMax = 4 * 1024 * 1024;

export interface PackOptions {
  readonly bytesMax: number;
  /** Whether properties that are `undefined` are omitted. Otherwise they are an error. */
  readonly omitsUndefined: boolean;
  /** Called with the field names of each object, and throws to reject it. */
  readonly checkFields?: (fields: readonly string[]) => void;
}

/**
 * @returns a view of the buffer that all msgpackr instances share. Copy it before anything else is encoded.
 * @throws Error if the value is too large or contains an unsupported type.
 */
export function packValue(packr: Packr, value: unknown, options: PackOptions): Uint8Array {
  const bytes = packr.pack(new Normalizer(options).visit(value, 0), RESET_BUFFER_MODE);
  if (bytes.length > retainedBytesMax) packr.useBuffer(freshBufferLike(bytes));
  if (bytes.length > options.bytesMax) throw tooLarge(`${bytes.length}`, options.bytesMax);
  return bytes;
}

/** msgpackr needs a Buffer on Node and a Uint8Array elsewhere. Its own output tells which. */
function freshBufferLike({ constructor }: Uint8Array): Uint8Array {
  return (constructor as Uint8ArrayConstructor).from(new Uint8Array(8192));
}

export const tooLarge = (size: string, bytesMax: number): Error =>
  new Error(`its size of ${size} bytes exceeds the limit of ${bytesMax} bytes`);

/** Converts a value to primitives, Uint8Arrays, arrays, Maps and plain objects. Arrays and plain objects are copied only if they change. */
class Normalizer {
  readonly #options: PackOptions;
  /** A lower bound of the encoded size, to reject a huge value before it is copied. */
  #bytes = 0;

  constructor(options: PackOptions) {
    this.#options = options;
  }

  visit(value: unknown, depth: number): unknown {
    if (depth >= depthMax) throw new Error(`it is nested more than ${depthMax} levels deep`);
    this.#bytes += typeof value === 'string' || value instanceof Uint8Array ? value.length + 1 : 1;
    if (this.#bytes > this.#options.bytesMax)
      throw tooLarge(`at least ${this.#bytes}`, this.#options.bytesMax);
    switch (typeof value) {
      case 'string':
        // A lone surrogate has no UTF-8 encoding.
        return value.toWellFormed();
      case 'number':
      case 'boolean':
        return value;
      case 'bigint':
        if (BigInt.asIntN(64, value) === value || BigInt.asUintN(64, value) === value) return value;
        throw new Error('it contains a bigint of more than 64 bits');
      case 'object':
        return value === null || value instanceof Uint8Array ? value : this.#object(value, depth);
      case 'undefined':
      case 'function':
      case 'symbol':
        throw new Error(`it contains a value of the unsupported type ${typeof value}`);
    }
  }

  #object(value: object, depth: number): unknown {
    if (Array.isArray(value)) return this.#array(value, depth + 1);
    if (Object.getPrototypeOf(value) === Object.prototype) return this.#properties(value, depth + 1);
    if (value instanceof Map)
      return new Map(
        Array.from(value, ([key, item]) => [this.visit(key, depth + 1), this.visit(item, depth + 1)]),
      );
    if (value instanceof Set) return this.#array([...value], depth + 1);
    if (value instanceof ArrayBuffer) return this.visit(new Uint8Array(value), depth);
    if (ArrayBuffer.isView(value))
      return this.visit(new Uint8Array(value.buffer, value.byteOffset, value.byteLength), depth);
    if (value instanceof Date)
      throw new Error('it contains a Date, which must be sent as a number or a string');
    if ('toJSON' in value && typeof value.toJSON === 'function') return this.visit(value.toJSON(), depth + 1);
    return this.#properties({ ...value }, depth + 1);
  }

  #array(items: readonly unknown[], depth: number): readonly unknown[] {
    let copy: unknown[] | undefined;
    for (let i = 0; i < items.length; i++) {
      const item = this.visit(items[i], depth);
      if (item !== items[i]) (copy ??= [...items])[i] = item;
    }
    return copy ?? items;
  }

  #properties(object: object, depth: number): object {
    let copy: Record<string, unknown> | undefined;
    const keys = Object.keys(object);
    this.#options.checkFields?.(keys);
    for (const key of keys) {
      const original = (object as Record<string, unknown>)[key];
      const isOmitted = original === undefined && this.#options.omitsUndefined;
      const item = isOmitted ? undefined : this.visit(original, depth);
      const name = key.toWellFormed();
      if (!isOmitted && name === key && Object.is(item, original)) continue;
      copy ??= { ...object };
      if (isOmitted || name !== key) delete copy[key];
      if (!isOmitted) copy[name] = item;
    }
    return copy ?? object;
  }
}
