/** What an invariant can be about. The lab explains each kind in its own way. */
import type { TraceSubject } from '@cluster/core/support';

export const atIndex = (index: number): TraceSubject => ({ kind: 'log index', id: index });
export const inTerm = (term: number): TraceSubject => ({ kind: 'term', id: term });
export const ofSlot = (slot: number): TraceSubject => ({ kind: 'slot', id: slot });
export const ofNode = (name: string): TraceSubject => ({ kind: 'node', id: name });
export const onLink = (a: string, b: string): TraceSubject => ({ kind: 'link', id: `${a}↔${b}` });

/** The first read that a replica receives from this time on. */
export const ofRead = (replica: string, requestedMs: number): TraceSubject => ({
  kind: 'read',
  id: `${replica}@${Math.floor(requestedMs * 10) / 10}`,
});
