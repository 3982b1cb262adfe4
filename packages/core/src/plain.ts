/**
 * Plain data, of which inputs, effects, contexts and checkpoints consist: the values of JSON, and bytes, bigints,
 * undefined, Map, Set and ClusterError. Traces, checkpoints and comparisons all use this module, so that they treat
 * values alike. Encoding loses nothing, because a replay compares its effects with the recorded ones.
 */
import { fromBase64, toBase64 } from './base64.ts';
import { ClusterError, type ClusterErrorOptions } from './errors.ts';

/** Writes what JSON lacks as `{ "$tag": … }`. A user's object that looks like one is escaped with `$plain`. */
const tags: Readonly<Record<string, (inner: unknown) => unknown>> = {
  $bytes: (inner) => fromBase64(inner as string),
  $bigint: (inner) => BigInt(inner as string),
  $number: Number,
  $undefined: () => undefined,
  $map: (inner) =>
    new Map((inner as [unknown, unknown][]).map(([key, value]) => [decode(key), decode(value)])),
  $set: (inner) => new Set((inner as unknown[]).map(decode)),
  $error: (inner) => new ClusterError(decodeFields(inner as object) as ClusterErrorOptions),
  $plain: (inner) => decodeFields(inner as object),
};

/** The JSON form of the value; the same value if it needs no tag. A live node encodes checkpoints, so nothing is copied needlessly. */
function encode(value: unknown): unknown {
  if (typeof value === 'string') return value;
  if (typeof value === 'bigint') return { $bigint: value.toString() };
  if (typeof value === 'undefined') return { $undefined: 0 };
  if (Object.is(value, -0)) return { $number: '-0' };
  if (typeof value === 'number' && !Number.isFinite(value)) return { $number: String(value) };
  return typeof value === 'object' && value !== null ? encodeObject(value) : value;
}

function encodeObject(value: object): unknown {
  if (Array.isArray(value)) return encodeItems(value);
  if (value instanceof Uint8Array) return { $bytes: toBase64(value) };
  if (value instanceof Map) return { $map: [...value].map(([key, inner]) => [encode(key), encode(inner)]) };
  if (value instanceof Set) return { $set: [...value].map(encode) };
  if (ClusterError.is(value)) return { $error: encodeFields(errorFields(value)) };
  const encoded = encodeFields(value);
  const keys = Object.keys(encoded);
  return keys.length === 1 && Object.hasOwn(tags, keys[0] as string) ? { $plain: encoded } : encoded;
}

function encodeItems(items: readonly unknown[]): readonly unknown[] {
  let copy: unknown[] | null = null;
  for (let i = 0; i < items.length; i++) {
    const encoded = encode(items[i]);
    if (copy === null && encoded !== items[i]) copy = items.slice(0, i);
    copy?.push(encoded);
  }
  return copy ?? items;
}

function encodeFields(value: object): object {
  const prototype: unknown = Object.getPrototypeOf(value);
  // JSON would call `toJSON` on a class instance.
  const isPlain = prototype === Object.prototype || prototype === null;
  let copy: Record<string, unknown> | null = isPlain ? null : { ...value };
  for (const key of Object.keys(value)) {
    const field = (value as Record<string, unknown>)[key];
    const encoded = encode(field);
    // The copy has the key already, so that any key is an ordinary one, `__proto__` too.
    if (encoded !== field) (copy ??= { ...value })[key] = encoded;
  }
  return copy ?? value;
}

// Without the cause: it may hold anything, and a decision never depends on it.
const errorFields = ({
  code,
  fault,
  message,
  advice,
  stateChanged,
  retry,
}: ClusterError): ClusterErrorOptions => ({
  code,
  fault,
  message,
  advice,
  stateChanged,
  retry,
});

/** Replaces the tags with their values, in place: a trace has hundreds of thousands of lines. */
function decode(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return decodeFields(value);
  const keys = Object.keys(value);
  const [tag = ''] = keys;
  if (keys.length === 1 && Object.hasOwn(tags, tag))
    return tags[tag]?.((value as Record<string, unknown>)[tag]);
  return decodeFields(value);
}

function decodeFields(value: object): object {
  const fields = value as Record<string, unknown>;
  for (const key of Object.keys(value)) {
    const field = fields[key];
    if (typeof field !== 'object' || field === null) continue;
    const decoded = decode(field);
    if (decoded !== field) fields[key] = decoded;
  }
  return value;
}

/** One line of JSON; the inverse of {@link parsePlain}. */
export function stringifyPlain(value: unknown): string {
  return JSON.stringify(encode(value));
}

/** Reads what `stringifyPlain` has written. */
export function parsePlain(text: string): unknown {
  const value: unknown = JSON.parse(text);
  // Most lines of a trace have no tag.
  return text.includes('$') ? decode(value) : value;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** A checkpoint's bytes. */
export function packPlain(value: unknown): Uint8Array {
  return encoder.encode(stringifyPlain(value));
}

/** Reads what `packPlain` has written. */
export function unpackPlain(bytes: Uint8Array): unknown {
  return parsePlain(decoder.decode(bytes));
}

/** Deep equality of plain data; maps and sets compare in their order, which a replay reproduces. */
export function plainEqual(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.findIndex((one, at) => !plainEqual(one, b[at])) === -1;
  if (a instanceof Uint8Array || b instanceof Uint8Array) {
    if (!(a instanceof Uint8Array && b instanceof Uint8Array) || a.length !== b.length) return false;
    return a.every((byte, i) => byte === b[i]);
  }
  if (a instanceof Map || b instanceof Map)
    return a instanceof Map && b instanceof Map && plainEqual([...a], [...b]);
  if (a instanceof Set || b instanceof Set)
    return a instanceof Set && b instanceof Set && plainEqual([...a], [...b]);
  if (ClusterError.is(a) || ClusterError.is(b)) {
    return ClusterError.is(a) && ClusterError.is(b) && plainEqual(errorFields(a), errorFields(b));
  }
  const [keysA, keysB] = [Object.keys(a), Object.keys(b)];
  if (Array.isArray(a) !== Array.isArray(b) || keysA.length !== keysB.length) return false;
  return keysA.every((key) => Object.hasOwn(b, key) && plainEqual((a as never)[key], (b as never)[key]));
}

/** The top-level keys whose value differs, with the new value (`undefined` for a key that went away). */
export function plainDifference(before: object, after: object): Record<string, unknown> {
  if (before === after) return {};
  const changed: [string, unknown][] = [];
  for (const key of Object.keys(after)) {
    const value = (after as Record<string, unknown>)[key];
    const isKnown = Object.hasOwn(before, key);
    if (!isKnown || !plainEqual((before as Record<string, unknown>)[key], value)) changed.push([key, value]);
  }
  for (const key of Object.keys(before)) if (!Object.hasOwn(after, key)) changed.push([key, undefined]);
  return changed.length === 0 ? {} : Object.fromEntries(changed);
}
