/**
 * Encodes a value with msgpackr, restricted to what `decodeMsgpack` returns unchanged. msgpackr would write other values as extension
 * types, which every receiver rejects, or lose their class and contents. So the sender rejects them first.
 */
import { rules } from '@cluster/core/support';
import { type Packr, RESET_BUFFER_MODE } from 'msgpackr';

/** The nesting limit of `scanMsgpack`. It also ends cycles. */
const depthMax = 32;
/** msgpackr keeps its buffer for the life of the process. After a larger value, we give it a small one. */
export const retainedBytesMax = 4 * 1024 * 1024;

export interface PackOptions {
  readonly bytesMax: number;
  /** Whether properties that are `undefined` are omitted. Otherwise they are an error. */
  readonly omitsUndefined: boolean;
  /** For a user's value. Otherwise a lone surrogate is replaced, as in a truncated error message, and a `Map` is taken for `Fields`. */
  readonly isExact: boolean;
  /** Called with the field names of each object, and throws to reject it. */
  readonly checkFields?: (fields: readonly string[]) => void;
}

/**
 * @returns a view of the buffer that all msgpackr instances share. Copy it before anything else is encoded.
 * @throws Error if the value is too large or contains an unsupported type.
 */
export function packValue(packr: Packr, value: unknown, options: PackOptions): Uint8Array {
  const normalizer = new Normalizer(options, -Number.MIN_VALUE);
  let bytes: Uint8Array = packr.pack(normalizer.visit(value, 0), RESET_BUFFER_MODE);
  // msgpackr writes -0 as the integer 0. Its two stand-ins are floats that differ from it, and from each other, only in their last byte.
  if (normalizer.hasNegativeZero) {
    const first = new Uint8Array(bytes);
    bytes = packr.pack(new Normalizer(options, -2 * Number.MIN_VALUE).visit(value, 0), RESET_BUFFER_MODE);
    for (let at = 0; at < bytes.length; at++) if (first[at] === 1 && bytes[at] === 2) bytes[at] = 0;
  }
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

/** The fields of an object without a structure. They are encoded as a map, and decoded as an object. */
export class Fields extends Map<string, unknown> {}

const unsupported = (what: string): Error => new Error(`it contains ${what}, which would not arrive equal`);

/** Also true for an object without a prototype, and for one of another realm, as test runners create them. */
function isPlain(prototype: object | null): boolean {
  return prototype === null || (Object.getPrototypeOf(prototype) === null && 'isPrototypeOf' in prototype);
}

/** Checks that a value has only primitives, Uint8Arrays, arrays, maps and plain objects. Arrays and objects are copied only if they change. */
class Normalizer {
  readonly #options: PackOptions;
  readonly #negativeZero: number;
  /** A lower bound of the encoded size, to reject a huge value before it is copied. */
  #bytes = 0;
  hasNegativeZero = false;

  /** @param negativeZero replaces each -0. */
  constructor(options: PackOptions, negativeZero: number) {
    this.#options = options;
    this.#negativeZero = negativeZero;
  }

  visit(value: unknown, depth: number): unknown {
    if (depth >= depthMax) throw new Error(`it is nested more than ${depthMax} levels deep`);
    this.#bytes += typeof value === 'string' || value instanceof Uint8Array ? value.length + 1 : 1;
    if (this.#bytes > this.#options.bytesMax)
      throw tooLarge(`at least ${this.#bytes}`, this.#options.bytesMax);
    switch (typeof value) {
      case 'string':
        return this.#text(value);
      case 'number':
        if (!Object.is(value, -0)) return value;
        this.hasNegativeZero = true;
        return this.#negativeZero;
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

  /** A lone surrogate has no UTF-8 encoding. */
  #text(text: string): string {
    if (text.isWellFormed()) return text;
    if (this.#options.isExact) throw unsupported('a string with a lone surrogate');
    return text.toWellFormed();
  }

  /** msgpackr decodes `__proto__` as `__proto_`. */
  #key(key: string): string {
    if (key === '__proto__' && this.#options.isExact) throw unsupported('the key __proto__');
    return this.#text(key);
  }

  #object(value: object, depth: number): unknown {
    const { isExact } = this.#options;
    const prototype = Object.getPrototypeOf(value) as object | null;
    if (Array.isArray(value) && (!isExact || Array.isArray(prototype))) {
      const items = this.#array(value, depth + 1);
      if (isExact && Object.values(value).length > value.length)
        throw unsupported('an array with properties');
      return items;
    }
    if (prototype === Object.prototype) return this.#properties(value, depth + 1);
    if (isPlain(prototype)) return this.#properties({ ...value }, depth + 1);
    if (value instanceof Fields || (value instanceof Map && !isExact))
      return new Map(
        Array.from(value, ([key, item]) => [
          this.visit(typeof key === 'string' ? this.#key(key) : key, depth + 1),
          this.visit(item, depth + 1),
        ]),
      );
    if (rules.bytes.accepts(value)) return this.visit(new Uint8Array(value as Uint8Array), depth);
    throw unsupported(`an instance of ${prototype?.constructor?.name || 'a class'}`);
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
    // A record has only the fields of its schema.
    if (this.#options.checkFields === undefined)
      for (const symbol of Object.getOwnPropertySymbols(object))
        if (Object.prototype.propertyIsEnumerable.call(object, symbol)) throw unsupported('a symbol key');
    for (const key of keys) {
      const original = (object as Record<string, unknown>)[key];
      const isOmitted = original === undefined && this.#options.omitsUndefined;
      const item = isOmitted ? undefined : this.visit(original, depth);
      const name = this.#key(key);
      if (!isOmitted && name === key && Object.is(item, original)) continue;
      copy ??= { ...object };
      if (isOmitted || name !== key) delete copy[key];
      if (!isOmitted) copy[name] = item;
    }
    return copy ?? object;
  }
}
