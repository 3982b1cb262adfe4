/**
 * The `details` of an error, as text for a stored result or a message. They leave the process, so only plain data is taken, and a field
 * that cannot arrive equal is omitted whole. Replicas store the text, so it depends on nothing but the fields.
 */
import type { ClusterErrorDetails } from '@cluster/core';
import { parsePlain, stringifyPlain } from '@cluster/core/support';

/** Of all fields together, as text. */
const lengthMax = 64 * 1024;
const depthMax = 16;
/** What an error has for other purposes. */
const standardNames: ReadonlySet<string> = new Set([
  'cause',
  'code',
  'message',
  'name',
  'retryable',
  'stack',
]);
/** Not `pageToken` or `fencingToken`. */
const secretName =
  /passw(?:or)?d|passphrase|secret|credential|authorization|cookie|connection.?string|(?:api|access|private).?key|^(?:(?:access|api|auth|bearer|id|refresh|session).?)?token$/i;

const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' &&
  value !== null &&
  [Object.prototype, null].includes(Object.getPrototypeOf(value) as object | null);

/** @param budget bounds the traversal, also of cycles and shared objects. */
function isPlain(value: unknown, budget: { left: number }, depth = 0): boolean {
  budget.left -= typeof value === 'string' || value instanceof Uint8Array ? 1 + value.length : 1;
  if (budget.left < 0 || depth > depthMax || typeof value === 'function' || typeof value === 'symbol')
    return false;
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array || value instanceof Date)
    return true;
  if (Array.isArray(value)) return value.values().every((item) => isPlain(item, budget, depth + 1));
  return (
    isRecord(value) &&
    Object.entries(value).every(([name, item]) => !secretName.test(name) && isPlain(item, budget, depth + 1))
  );
}

/** The own fields of an object that have a value. No getter is called. */
const storedFields = (object: object): [string, unknown][] =>
  Object.entries(Object.getOwnPropertyDescriptors(object))
    .filter(([, { enumerable, value }]) => enumerable === true && value !== undefined)
    .map(([name, { value }]) => [name, value]);

/** Never throws. Null if no field is left. */
export function encodeDetails(details: object): string | null {
  let left = lengthMax;
  const kept = storedFields(details).filter(([name, value]) => {
    try {
      if (!isPlain({ [name]: value }, { left })) return false;
      const { length } = stringifyPlain({ [name]: value });
      if (length > left) return false;
      left -= length;
      return true;
    } catch {
      // A nested getter or proxy has thrown.
      return false;
    }
  });
  return kept.length === 0 ? null : stringifyPlain(Object.fromEntries(kept));
}

/** Undefined for anything but a result of {@link encodeDetails}. */
export function decodeDetails(text: unknown): ClusterErrorDetails | undefined {
  try {
    const details = typeof text === 'string' ? parsePlain(text) : null;
    return isRecord(details) ? (details as ClusterErrorDetails) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * The fields that the author of an error has added to it, directly or as its `details`. An error of a system call or of a driver, which
 * has an `errno`, describes the node instead: its paths, addresses and statements.
 */
export function ownFieldsOf(error: Error): object {
  if ('errno' in error || 'syscall' in error) return {};
  return Object.fromEntries(
    storedFields(error).flatMap(([name, value]) => {
      if (name === 'details' && isRecord(value)) return storedFields(value);
      return standardNames.has(name) ? [] : [[name, value] as const];
    }),
  );
}
