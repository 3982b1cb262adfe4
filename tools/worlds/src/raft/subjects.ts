/** The subjects of Raft's invariants. */
import type { TraceSubject } from '@cluster/core';

export const atIndex = (index: number): TraceSubject => ({ kind: 'log index', id: index });
export const inTerm = (term: number): TraceSubject => ({ kind: 'term', id: term });
