/**
 * Redacts application data from a trace, so that it can be shared for debugging. Commands, results and snapshot chunks
 * become zeros of the same length, and statements become numbers.
 */
import { packPlain, type TraceRecord, unpackPlain } from '@cluster/core';

/** @returns the replacement of a value; undefined to descend into it. */
type Replace = (value: unknown, field: string) => unknown;

export function withoutValues(records: readonly TraceRecord[]): readonly TraceRecord[] {
  const inBalancer = numberingStatements();
  return records.map((record) => {
    if (record.kind === 'header') return record;
    const replace = record.core.startsWith('raft:') ? inLog : record.core === 'balancer' ? inBalancer : null;
    if (replace === null) return record;
    if (record.kind !== 'checkpoint') return replaced(record, replace) as TraceRecord;
    return { ...record, state: packPlain(replaced(unpackPlain(record.state), replace)) };
  });
}

/** Blanks all bytes, whatever their field is called, so that a new field gives nothing away. */
const inLog: Replace = (value) => {
  if (value instanceof Uint8Array) return new Uint8Array(value.length);
  const kind = (value as { readonly kind?: unknown } | null | undefined)?.kind;
  // The protocol has written these entries itself, and reads them in a replay.
  return kind === 'configuration' || kind === 'noop' ? value : undefined;
};

/** Preserves equality and length, which is all that the balancer uses. */
function numberingStatements(): Replace {
  const numbers = new Map<string, number>();
  return (value, field) => {
    if (typeof value !== 'string' || (field !== 'statement' && field !== 'text')) return undefined;
    if (!numbers.has(value)) numbers.set(value, numbers.size + 1);
    return `#${numbers.get(value)}`.padEnd(value.length);
  };
}

function replaced(value: unknown, replace: Replace, field = ''): unknown {
  const other = replace(value, field);
  if (other !== undefined) return other;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((inner) => replaced(inner, replace));
  if (value instanceof Map) return new Map([...value].map(([key, inner]) => [key, replaced(inner, replace)]));
  // An error, a set, and the like.
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => [name, replaced(inner, replace, name)]),
  );
}
