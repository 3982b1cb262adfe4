/**
 * Redacts application data, so that a trace can be shared. Raft commands, results, snapshot chunks and gossip payloads become zeros of the
 * same length, SQL statements become numbers, and URLs lose their credentials.
 */
import { withoutCredentials } from '../credentials.ts';
import { packPlain, unpackPlain } from '../plain.ts';
import type { TraceRecord } from '../trace.ts';
import { redactFailure } from './failure-log.ts';
import { redactLogFields } from './logged-steps.ts';
import { hashText, redactedId } from './redacted-id.ts';

/** @returns the replacement, or undefined to descend into the value. */
type Replace = (value: unknown, field: string) => unknown;

export function* redactValues(records: Iterable<TraceRecord>): Generator<TraceRecord> {
  const inLog = blankingBytes();
  const byCore: Readonly<Record<string, Replace>> = {
    balancer: numberingStatements(),
    health: inNames,
    swim: inGossip,
    serf: inGossip,
    metadata: inGossip,
    transactions: inVotes,
    world: (value, field) => (field === 'fields' ? redactLogFields(value as object) : undefined),
  };
  const redact = (record: TraceRecord): TraceRecord => {
    if (record.kind === 'header') return record;
    if (record.kind === 'step' && record.core === 'world' && record.input.type === 'FAILURE')
      return { ...record, input: redactFailure(record.input) };
    const replace = record.core.startsWith('raft:') ? inLog : byCore[record.core];
    if (replace === undefined) return record;
    if (record.kind !== 'checkpoint') return replaced(withoutSessionId(record), replace) as TraceRecord;
    return { ...record, state: packPlain(replaced(unpackPlain(record.state), replace)) };
  };
  for (const record of records) yield redact(record);
}

/** The balancer uses only the hash of a session ID, so a redacted pick still replays. */
function withoutSessionId(record: TraceRecord): TraceRecord {
  if (record.kind !== 'step' || !('newSession' in record.input)) return record;
  const { newSession: id } = record.input;
  if (typeof id !== 'string') return record;
  const input = { ...record.input, newSession: redactedId(id), sessionHash: hashText(id) };
  return { ...record, input };
}

/** Blanks all bytes, whatever their field is called, so that a new field leaks nothing. */
function blankingBytes(): Replace {
  // Shared, because a step may have thousands of commands, and allocating would be most of the work.
  let zeros = new Uint8Array(0);
  return (value) => {
    if (value instanceof Uint8Array) {
      if (value.length > zeros.length) zeros = new Uint8Array(value.length);
      return zeros.subarray(0, value.length);
    }
    const kind = (value as { readonly kind?: unknown } | null | undefined)?.kind;
    // The protocol has written these entries itself, and reads them in a replay.
    return kind === 'configuration' || kind === 'noop' || kind === 'barrier' ? value : undefined;
  };
}

/** Besides user events and metadata, payloads carry the gossip key during a key rotation. Only tags and protocol versions are kept. */
const inGossip: Replace = (value, field) =>
  value instanceof Uint8Array && field !== 'meta' && field !== 'vsn'
    ? new Uint8Array(value.length)
    : undefined;

/** A database's reason for voting no may quote a row. The core copies it into the reason for the abort, so a replay needs both replaced. */
const inVotes: Replace = (value, field) => {
  if (typeof value === 'string' && field === 'reason')
    return value.replace(/(?<= could not commit it \().*/s, 'redacted)');
  const { type, reason } = (value ?? {}) as { readonly type?: unknown; readonly reason?: unknown };
  return type === 'VOTE' && reason !== undefined ? { ...(value as object), reason: 'redacted' } : undefined;
};

const inNames: Replace = (value) => (typeof value === 'string' ? withoutCredentials(value) : undefined);

/** Equal statements stay equal, and long ones long. The balancer uses nothing else. */
function numberingStatements(): Replace {
  const numbers = new Map<string, number>();
  return (value, field) => {
    if (typeof value !== 'string' || (field !== 'statement' && field !== 'text'))
      return inNames(value, field);
    if (!numbers.has(value)) numbers.set(value, numbers.size + 1);
    return `#${numbers.get(value)}`.padEnd(value.length);
  };
}

function replaced(value: unknown, replace: Replace, field = ''): unknown {
  const other = replace(value, field);
  if (other !== undefined) return other;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((inner) => replaced(inner, replace));
  if (value instanceof Map)
    return new Map([...value].map(([key, inner]) => [inNames(key, '') ?? key, replaced(inner, replace)]));
  // An error, a set, and the like.
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  // A step is redacted in one event loop turn, and this is several times faster than `Object.fromEntries`.
  const copy: Record<string, unknown> = { ...value };
  const names = Object.keys(copy);
  for (const name of names) copy[name] = replaced(copy[name], replace, name);
  if (names.every((name) => withoutCredentials(name) === name)) return copy;
  return Object.fromEntries(names.map((name) => [withoutCredentials(name), copy[name]]));
}
