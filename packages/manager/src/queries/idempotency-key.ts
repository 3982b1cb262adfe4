/**
 * Carries the idempotency key of a write between processes. The released `Query` message has no field for it, so it precedes the
 * statement as a PRAGMA. A node before 0.4 rejects that PRAGMA, and so never applies the write without its key.
 */
const prefix = "PRAGMA idempotency_key = '";
const suffix = "';\n";

export interface KeyedStatement {
  readonly sql: string;
  readonly idempotencyKey: string | undefined;
}

const escaped = (key: string): string => key.replaceAll('%', '%25').replaceAll("'", '%27');
const unescaped = (key: string): string => key.replaceAll('%27', "'").replaceAll('%25', '%');

export const joinIdempotencyKey = (sql: string, key: string | undefined): string =>
  key === undefined ? sql : `${prefix}${escaped(key)}${suffix}${sql}`;

export function splitIdempotencyKey(text: string): KeyedStatement {
  const end = text.startsWith(prefix) ? text.indexOf(suffix, prefix.length) : -1;
  if (end < 0) return { sql: text, idempotencyKey: undefined };
  return { sql: text.slice(end + suffix.length), idempotencyKey: unescaped(text.slice(prefix.length, end)) };
}
