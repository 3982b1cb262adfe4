/**
 * Takes the data of the logs out of a trace: whoever looks for a fault needs the steps, and the trace may be sent to others. Commands, their results
 * and the pieces of snapshots are replaced by as many zeros.
 */
import { packPlain, type TraceRecord, unpackPlain } from '@cluster/core';

export function withoutValues(record: TraceRecord): TraceRecord {
  if (record.kind === 'header' || !record.core.startsWith('raft:')) return record;
  if (record.kind === 'checkpoint')
    return { ...record, state: packPlain(blanked(unpackPlain(record.state))) };
  return blanked(record) as TraceRecord;
}

/** Blanks all bytes, whatever their field is called, so that a new field gives nothing away. */
function blanked(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Uint8Array) return new Uint8Array(value.length);
  if (Array.isArray(value)) return value.map(blanked);
  if (value instanceof Map) return new Map([...value].map(([key, inner]) => [key, blanked(inner)]));
  // An error, a set, and the like.
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  const { kind } = value as { readonly kind?: unknown };
  // The protocol has written these entries itself, and reads them in a replay.
  if (kind === 'configuration' || kind === 'noop') return value;
  return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, blanked(inner)]));
}
